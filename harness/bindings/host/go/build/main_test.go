package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAnotherReleaseIsRefused(t *testing.T) {
	if _, err := editedFiles("go1.25.0", t.TempDir()); err == nil || !strings.Contains(err.Error(), "are for go1.26 and go1.27, but this is go1.25.0") {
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

func TestADownloadedToolchainTakesTheOverlay(t *testing.T) {
	answer, err := exec.Command("go", "env", "GOROOT", "GOCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	values, modules := strings.Split(string(answer), "\n"), t.TempDir()
	downloaded := filepath.Join(modules, "toolchain")
	if err := os.Symlink(values[0], downloaded); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOCACHE", values[1])
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GOMODCACHE", modules)
	t.Setenv("GOROOT", downloaded)
	if err := build([]string{"-o", filepath.Join(t.TempDir(), "toy"), "../testdata/toy"}); err != nil {
		t.Error(err)
	}
}

func TestTheUsersTagsAreKept(t *testing.T) {
	arguments := withTag([]string{"-tags", "a", "-o", "server", "."})
	if !slices.Equal(arguments, []string{"-tags=" + tag + ",a", "-o", "server", "."}) {
		t.Errorf("the arguments are %q", arguments)
	}
}
