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
		trace := Open("a")
		trace.file.Close()
		trace.Start().Write()
		return
	}
	child := exec.Command(os.Args[0], "-test.run", t.Name())
	child.Env = append(os.Environ(), "LOSE_A_LINE=1", "PARTITA_TRACE="+filepath.Join(t.TempDir(), "trace"))
	if output, err := child.CombinedOutput(); err == nil || !strings.Contains(string(output), "cannot write its trace") {
		t.Fatalf("the process ended with %v and said %q", err, output)
	}
}
