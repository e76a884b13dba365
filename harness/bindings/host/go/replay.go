package host

import (
	"bufio"
	"bytes"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

const replayVariable = "PARTITA_REPLAY"

// Replay repeats the run of a transcript without Partita. Give it the function and the options of Main. It returns an error if the nodes
// do all that led to the finding again, and nil as soon as they do anything else, as after a fix. A panic of a node ends the process.
//
// Run a test that calls it with `go run partita/host/build test`, and beside no parallel test.
func Replay(transcript string, start func(*Life) Node, options ...Option) error {
	if !hasEditedRuntime {
		return errors.New("a run repeats only with the edits of Go's runtime: build or test with `go run partita/host/build`")
	}
	text, err := os.ReadFile(transcript)
	if err != nil {
		return err
	}
	r := &replay{path: transcript, lines: strings.Split(string(text), "\n")}
	input := bufio.NewReader(r)
	begin, _ := readCommand(input)
	if begin.name != "begin" {
		return fmt.Errorf("%s is no transcript, since it has no line `> begin`", transcript)
	}
	defer runAlone()()
	defer func(usual io.Reader) { cryptorand.Reader = usual }(cryptorand.Reader)
	newProgram(start, options).runInBubble(begin, input, &output{pipe: &r.effects})
	return r.finding
}

// replay reads as the commands of a transcript, for as long as the effects are those there.
type replay struct {
	path    string
	lines   []string
	next    int
	command strings.Reader
	effects bytes.Buffer
	// The effects of a batch are compared once its flush has been read.
	isFlushed bool
	finding   error
}

func (r *replay) Read(buffer []byte) (int, error) {
	for ; r.command.Len() == 0; r.next++ {
		if r.next == len(r.lines) {
			return 0, io.EOF
		}
		mark, rest, _ := strings.Cut(strings.TrimSpace(r.lines[r.next]), " ")
		if mark == "<" && !mustRepeat(rest) {
			continue
		}
		if effect := r.takeEffect(); mark == "<" && effect != rest || mark != "<" && effect != "" {
			fmt.Fprintf(os.Stderr, "%s:%d: the host now writes `%s`, so the run goes differently from here on\n", r.path, r.next+1, effect)
			r.lines = r.lines[:r.next]
			return 0, io.EOF
		}
		switch mark {
		case ">":
			r.command.Reset(rest + "\n")
			r.isFlushed = rest == "flush"
		case "!":
			r.finding = fmt.Errorf("the nodes did all the same again, so this finding remains: %s", rest)
		}
	}
	return r.command.Read(buffer)
}

// takeEffect returns "" if there is none.
func (r *replay) takeEffect() string {
	for r.isFlushed && r.effects.Len() > 0 {
		if line, _ := r.effects.ReadString('\n'); mustRepeat(line) {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

func mustRepeat(effect string) bool {
	return !strings.HasPrefix(effect, "log ")
}
