package host

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const transcript = `# A run of the toy.
> begin {"election":5,"logs":true}
> start 1
> append 1 7 k 42
> flush
< store 1 1
< status 1 leader 0 0 1,3 -
< done
> stored 1
> deliver 1
> flush
< send 1 1 1 Appended
< answer 7 ok
< log 1 any text
< done
! the append was lost
`

func TestATranscriptFailsOnlyIfAllOfItComesAgain(t *testing.T) {
	for _, it := range []struct {
		toy, old, new, said string
		fails               bool
	}{
		{editedToy, "", "", "this finding remains: the append was lost", true},
		{editedToy, "\n", "\r\n", "this finding remains: the append was lost", true},
		{editedToy, "< store 1 1", "< store 1 2", ":6: the host now writes `store 1 1`", false},
		{editedToy, "< done\n!", "!", ":15: the host now writes `done`", false},
		{editedToy, "! the append was lost", "", "", false},
		{editedToy, "> deliver 1", "> read 1 8 panic", "panic: a bug of the library", true},
		{editedToy, "> begin", "begin", "is no transcript", true},
		{plainToy, "", "", "go run partita/host/build", true},
	} {
		path := filepath.Join(t.TempDir(), "transcript.txt")
		check(os.WriteFile(path, []byte(strings.ReplaceAll(transcript, it.old, it.new)), 0o600))
		process := exec.Command(it.toy)
		process.Env = append(os.Environ(), replayVariable+"="+path)
		if said, err := process.CombinedOutput(); (err != nil) != it.fails || !strings.Contains(string(said), it.said) {
			t.Errorf("with %q in place of %q, the toy ended with %v and said: %s", it.new, it.old, err, said)
		}
	}
}
