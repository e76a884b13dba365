package trace

import (
	"encoding/json"
	"hash/crc32"
	"strconv"
	"sync"
)

// Line is an event that is not written yet. It formats numbers and entries without reflection, since every command passes here.
type Line struct {
	file *File
	text []byte
}

var spareLines = sync.Pool{New: func() any { return new(Line) }}

// Entry is an entry of the log. Its content is null unless it has voters or is a command.
type Entry struct {
	Index, Term uint64
	Voters      any
	IsCommand   bool
	Command     []byte
}

// Number adds a term, an index or a numeric id.
func (l *Line) Number(name string, value uint64) *Line {
	return l.member(name).number(value)
}

// Pair adds a position or a range.
func (l *Line) Pair(name string, first, second uint64) *Line {
	return l.member(name).raw("[").number(first).raw(",").number(second).raw("]")
}

// Value adds anything that has a form in JSON.
func (l *Line) Value(name string, value any) *Line {
	return l.member(name).raw(string(encode(value)))
}

// Entry adds the member "entry".
func (l *Line) Entry(entry Entry) *Line {
	return l.member("entry").entry(entry)
}

// Entries adds a library's entries as the member "entries".
func Entries[E any](l *Line, entries []E, describe func(E) Entry) *Line {
	l.member("entries").raw("[")
	for i, entry := range entries {
		if i > 0 {
			l.raw(",")
		}
		l.entry(describe(entry))
	}
	return l.raw("]")
}

// Write appends the line in one call, so that it does not mix with those of other nodes. The line must not be used again.
func (l *Line) Write() {
	_, err := l.file.lines.Write(l.raw("}\n").text)
	Check(err)
	spareLines.Put(l)
}

// WriteAndKeep is Write for a line that Earlier has to find.
func (l *Line) WriteAndKeep() {
	if sink := l.file.sink; sink != nil {
		sink.keep(string(l.text) + "}\n")
	}
	l.Write()
}

func (l *Line) entry(entry Entry) *Line {
	l.raw("[").number(entry.Index).raw(",").number(entry.Term).raw(",")
	switch {
	case entry.Voters != nil:
		l.raw(string(encode(entry.Voters)))
	case entry.IsCommand:
		l.number(uint64(crc32.ChecksumIEEE(entry.Command)))
	default:
		l.raw("null")
	}
	return l.raw("]")
}

func (l *Line) member(name string) *Line {
	return l.raw(`,"`).raw(name).raw(`":`)
}

func (l *Line) number(value uint64) *Line {
	l.text = strconv.AppendUint(l.text, value, 10)
	return l
}

func (l *Line) raw(text string) *Line {
	l.text = append(l.text, text...)
	return l
}

func encode(value any) []byte {
	text, err := json.Marshal(value)
	Check(err)
	return text
}
