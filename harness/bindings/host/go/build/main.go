// Build is `go build` for a host whose seeds are to repeat. It passes its arguments on:
//
//	go run partita/host/build -o my-server .
//
// If the first argument is test, it is `go test` instead.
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
	"errors"
	"fmt"
	"go/version"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// tag tells the package host that the runtime has the edits.
const tag = "partita_edited_runtime"

func main() {
	if err := build(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "partita/host/build:", err)
		os.Exit(1)
	}
}

func build(arguments []string) error {
	answer, err := exec.Command("go", "env", "GOVERSION", "GOROOT", "GOMODCACHE").Output()
	if err != nil {
		return fmt.Errorf("cannot run `go env`: %w", err)
	}
	values := strings.Split(string(answer), "\n")
	installed, root := values[0], values[1]
	if strings.HasPrefix(root, values[2]+string(filepath.Separator)) {
		if root, err = linkOutsideModules(root); err != nil {
			return err
		}
	}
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
	verb := "build"
	if len(arguments) > 0 && arguments[0] == "test" {
		verb, arguments = "test", arguments[1:]
	}
	compiler := exec.Command(filepath.Join(root, "bin", "go"), append([]string{verb, "-overlay", overlay}, withTag(arguments)...)...)
	compiler.Env = append(os.Environ(), "GOROOT="+root, "GOTOOLCHAIN=local")
	compiler.Stdout, compiler.Stderr = os.Stdout, os.Stderr
	return compiler.Run()
}

// linkOutsideModules gives another name to a toolchain that Go has downloaded, since Go refuses an overlay below its cache of modules.
// The link stays, so that a debugger finds the sources of the standard library.
func linkOutsideModules(root string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	link := filepath.Join(cache, "partita-host", fmt.Sprintf("go-%08x", crc32.ChecksumIEEE([]byte(root))))
	if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
		return "", err
	}
	if err := os.Symlink(root, link); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return link, nil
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
	hashes, isKnown := filesOfHashes[version.Lang(installed)]
	if !isKnown {
		known := strings.Join(slices.Sorted(maps.Keys(filesOfHashes)), " and ")
		return nil, fmt.Errorf("the edits of the runtime are for %s, but this is %s. GOTOOLCHAIN chooses another", known, installed)
	}
	files := map[string]string{}
	for _, edit := range slices.Concat(edits, editsOfHashes(hashes)) {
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
