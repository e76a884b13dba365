// Build is `go build` for a host whose seeds are to repeat. It passes its arguments on:
//
//	go run partita/host/build -o my-server .
//
// Go's runtime leaves the order of select, of equal timers and of maps to chance. This program compiles the host with a few edits of the
// runtime, which take that order from the seed. It gives them to Go as an overlay, so the installed Go stays as it is.
//
// A seed may still not repeat if the library ranges over a map of more than eight keys that are structs with pointers in them, or over a
// sync.Map with pointers as keys.
//
// The edits turn off preemption and the random keys of hashes in the whole program. So do not run that program in production.
package main

import (
	"encoding/json"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// release is the one whose runtime the edits are written for.
const release = "go1.26"

// tag tells the package host that the runtime has the edits.
const tag = "partita_edited_runtime"

func main() {
	if err := build(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "partita/host/build:", err)
		os.Exit(1)
	}
}

func build(arguments []string) error {
	answer, err := exec.Command("go", "env", "GOVERSION", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("cannot run `go env`: %w", err)
	}
	installed, root, _ := strings.Cut(strings.TrimSpace(string(answer)), "\n")
	files, err := editedFiles(installed, filepath.Join(root, "src"))
	if err != nil {
		return fmt.Errorf("%w\nBuild the host with a plain `go build` instead. The search then works, but seeds do not repeat", err)
	}
	directory, err := os.MkdirTemp("", "partita-host-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(directory)
	overlay, err := writeOverlay(directory, files)
	if err != nil {
		return err
	}
	compiler := exec.Command("go", append([]string{"build", "-overlay", overlay}, withTag(arguments)...)...)
	compiler.Stdout, compiler.Stderr = os.Stdout, os.Stderr
	return compiler.Run()
}

// withTag joins the tag to those of the user, since Go heeds only the last -tags.
func withTag(arguments []string) []string {
	tags, others := tag, []string{}
	for i := 0; i < len(arguments); i++ {
		if theirs, found := strings.CutPrefix(arguments[i], "-tags="); found {
			tags += "," + theirs
		} else if arguments[i] == "-tags" && i+1 < len(arguments) {
			i++
			tags += "," + arguments[i]
		} else {
			others = append(others, arguments[i])
		}
	}
	return append([]string{"-tags=" + tags}, others...)
}

// editedFiles returns the new text of each file, by its path.
func editedFiles(installed, sources string) (map[string]string, error) {
	if version.Lang(installed) != release {
		return nil, fmt.Errorf("the edits of the runtime are for %s, but this is %s", release, installed)
	}
	files := map[string]string{}
	for _, edit := range edits {
		path := filepath.Join(sources, edit.file)
		if _, known := files[path]; !known {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			files[path] = string(text)
		}
		if count := strings.Count(files[path], edit.old); count != 1 {
			return nil, fmt.Errorf("an edit does not fit %s: %s has %q %d times, and not once", installed, edit.file, edit.old, count)
		}
		files[path] = strings.Replace(files[path], edit.old, edit.new, 1)
	}
	for file, text := range additions {
		files[filepath.Join(sources, file)] = text
	}
	return files, nil
}

func writeOverlay(directory string, files map[string]string) (overlay string, err error) {
	replacements := map[string]string{}
	for path, text := range files {
		replacement := filepath.Join(directory, fmt.Sprintf("%d.go", len(replacements)))
		if err := os.WriteFile(replacement, []byte(text), 0o600); err != nil {
			return "", err
		}
		replacements[path] = replacement
	}
	text, err := json.Marshal(map[string]any{"Replace": replacements})
	if err != nil {
		return "", err
	}
	overlay = filepath.Join(directory, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o600)
}
