package trace

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestALostLineEndsTheProcess(t *testing.T) {
	if os.Getenv("LOSE_A_LINE") != "" {
		trace := Open("", "a")
		trace.lines.(*os.File).Close()
		trace.Start().Write()
		return
	}
	child := exec.Command(os.Args[0], "-test.run", t.Name())
	child.Env = append(os.Environ(), "LOSE_A_LINE=1", "PARTITA_TRACE="+filepath.Join(t.TempDir(), "trace"))
	if output, err := child.CombinedOutput(); err == nil || !strings.Contains(string(output), "cannot write its trace") {
		t.Fatalf("the process ended with %v and said %q", err, output)
	}
}

func TestEachGroupOfANodeHasItsOwnEvents(t *testing.T) {
	t.Setenv("PARTITA_TRACE", t.TempDir()+"/trace.jsonl")
	one, other := Open("one", "a"), Open("other", "a")
	one.Read()
	other.Read()
	if events := Earlier[struct{ Group string }](other, "read"); len(events) != 1 || events[0].Group != "other" {
		t.Errorf("the reads of the second group are %v", events)
	}
}
