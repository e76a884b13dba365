package host

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
)

// command is a line of the input. Its methods take one word after the other from the rest.
type command struct{ name, rest string }

// readCommand returns false at the end of the input.
func readCommand(input *bufio.Reader) (command, bool) {
	line, err := input.ReadString('\n')
	if err == io.EOF {
		return command{}, false
	}
	check(err)
	name, rest, _ := strings.Cut(line[:len(line)-1], " ")
	return command{name, rest}, true
}

func (c *command) hasMore() bool {
	return c.rest != ""
}

func (c *command) word() (word string) {
	word, c.rest, _ = strings.Cut(c.rest, " ")
	return word
}

func (c *command) number() int {
	number, err := strconv.Atoi(c.word())
	if err != nil {
		check(fmt.Errorf("the command %q lacks a number: %w", c.name, err))
	}
	return number
}

func (c *command) request() Request {
	request := Request{Command: c.name}
	switch c.name {
	case "append":
		request.Key, request.Value = c.word(), int64(c.number())
	case "read":
		request.Key = c.word()
	case "voter", "learner", "demote", "remove", "transfer":
		request.Other = c.number()
	case "act":
		request.Action, request.Other = c.word(), c.number()
	case "change":
		for c.hasMore() {
			request.Changes = append(request.Changes, Request{Command: c.word(), Other: c.number()})
		}
	case "snapshot":
	default:
		check(fmt.Errorf("there is no command %q", c.name))
	}
	return request
}

// output collects effects. It is locked from the begin of an effect to its end.
type output struct {
	pipe io.Writer
	// A panic in one of the library's goroutines loses what is collected, so a run for a report writes each line at once.
	unbuffered bool

	mutex     sync.Mutex
	collected []byte
}

func (o *output) begin(effect string) *output {
	o.mutex.Lock()
	o.collected = append(o.collected, effect...)
	return o
}

func (o *output) number(number int) *output {
	return o.unsigned(uint64(number))
}

func (o *output) unsigned(number uint64) *output {
	o.collected = strconv.AppendUint(append(o.collected, ' '), number, 10)
	return o
}

func (o *output) text(text string) *output {
	if text != "" {
		o.collected = append(append(o.collected, ' '), strings.ReplaceAll(text, "\n", " ")...)
	}
	return o
}

func (o *output) end() {
	o.collected = append(o.collected, '\n')
	o.unlock()
}

func (o *output) lines(lines []byte) {
	o.mutex.Lock()
	o.collected = append(o.collected, lines...)
	o.unlock()
}

func (o *output) unlock() {
	o.mutex.Unlock()
	if o.unbuffered {
		o.flush()
	}
}

func (o *output) flush() {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if len(o.collected) > 0 {
		_, err := o.pipe.Write(o.collected)
		check(err)
		o.collected = o.collected[:0]
	}
}
