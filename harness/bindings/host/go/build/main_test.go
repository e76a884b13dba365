package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAnotherReleaseIsRefused(t *testing.T) {
	if _, err := editedFiles("go1.27.0", t.TempDir()); err == nil || !strings.Contains(err.Error(), "are for go1.26, but this is go1.27.0") {
		t.Errorf("the error is %v", err)
	}
}

func TestAnEditThatDoesNotFitIsRefused(t *testing.T) {
	sources := t.TempDir()
	path := filepath.Join(sources, edits[0].file)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("package runtime"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := editedFiles("go1.26.1", sources); err == nil || !strings.Contains(err.Error(), "does not fit go1.26.1") {
		t.Errorf("the error is %v", err)
	}
}

func TestTheUsersTagsAreKept(t *testing.T) {
	arguments := withTag([]string{"-tags", "a", "-o", "server", "."})
	if !slices.Equal(arguments, []string{"-tags=" + tag + ",a", "-o", "server", "."}) {
		t.Errorf("the arguments are %q", arguments)
	}
}
