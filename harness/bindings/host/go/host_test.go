package host

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// These are the paths of testdata/toy, as `go build` and as partita/host/build make it.
var plainToy, editedToy string

func TestMain(m *testing.M) {
	directory, err := os.MkdirTemp("", "toy")
	check(err)
	defer os.RemoveAll(directory)
	plainToy, editedToy = filepath.Join(directory, "plain"), filepath.Join(directory, "edited")
	for _, arguments := range [][]string{{"build", "-o", plainToy}, {"run", "./build", "-o", editedToy}} {
		compiler := exec.Command("go", append(arguments, "./testdata/toy")...)
		compiler.Stderr = os.Stderr
		check(compiler.Run())
	}
	m.Run()
}

func feed(toy, commands string) (effects, complaint string) {
	var output, errors strings.Builder
	process := exec.Command(toy)
	process.Stdin, process.Stdout, process.Stderr = strings.NewReader(commands), &output, &errors
	_ = process.Run() // Each failure comes with a complaint.
	return strings.TrimPrefix(output.String(), "host 1 tick stop\n"), errors.String()
}

// expect checks a dialogue in which > marks commands and < marks effects.
func expect(t *testing.T, dialogue string) {
	var commands, wanted string
	for line := range strings.Lines(dialogue) {
		if mark, text, _ := strings.Cut(strings.TrimLeft(line, "\t"), " "); mark == ">" {
			commands += text
		} else {
			wanted += text
		}
	}
	for _, toy := range []string{plainToy, editedToy} {
		if effects, complaint := feed(toy, commands); effects != wanted || complaint != "" {
			t.Errorf("%s wrote\n%s%s\nand not\n%s", toy, effects, complaint, wanted)
		}
	}
}

func TestAWriteBlocksAndAMessageCanComeTwice(t *testing.T) {
	expect(t, `
		> begin {"election":5,"logs":true}
		> start 1
		> append 1 7 k 42
		> read 1 8 k
		> flush
		< store 1 1
		< answer 8 ok []
		< status 1 leader 0 0 1,3 -
		< done
		> stored 1
		> deliver 1
		> deliver 1
		> flush
		< send 1 1 1 Appended
		< answer 7 ok
		< log 1 heard
		< log 1 heard
		< done
		> tick 1
		> flush
		< status 1 leader 1 0 1,3 -
		< done
	`)
}

func TestACrashKeepsOnlyTheListedWritesAndARunKeepsNothing(t *testing.T) {
	expect(t, `
		> begin {"election":5}
		> start 2
		> append 2 1 k 10
		> append 2 2 k 20
		> crash 2 2
		> start 2
		> read 2 3 k
		> begin {"election":5}
		> start 2
		> read 2 1 k
		> stop 2
		> stored 1
		> read 2 2 k
		> flush
		< store 2 1
		< store 2 2
		< answer 3 ok [20]
		< answer 1 ok []
		< store 2 1
		< exit 2
		< done
	`)
}

func TestTheTraceBelongsToOneLifeOnTheScaledClock(t *testing.T) {
	expect(t, `
		> begin {"election":5,"variables":{"trace":"1"}}
		> start 4
		> crash 4
		> start 4
		> time 49999
		> flush
		< {"n":4,"e":"start","version":1,"node":"n4","earlier":0}
		< {"n":4,"e":"kept"}
		< {"n":4,"e":"start","version":1,"node":"n4","earlier":1}
		< {"n":4,"e":"kept"}
		< status 4 leader 0 0 1,3 -
		< done
		> time 50000
		> flush
		< {"n":4,"e":"late"}
		< done
	`)
}

func TestANodeLearnsOfActionsChangesFailurePointsAndKills(t *testing.T) {
	expect(t, `
		> begin {"election":5}
		> start 1
		> arm 1 jam
		> act 1 1 jam 2
		> kill 1
		> start 1
		> act 1 2 jam 2
		> change 1 3 voter 4 remove 2
		> flush
		< reached 1 jam
		< assertion 1 nothing fails
		< answer 1 fail {act jam []  0 2} after a kill: false
		< answer 2 fail {act jam []  0 2} after a kill: true
		< answer 3 fail {change  [{voter  []  0 4} {remove  []  0 2}]  0 0} after a kill: true
		< status 1 leader 0 0 1,3 -
		< done
	`)
}

func TestAGoroutineStallsAtALockOnlyAtAnArmedNodeAndWithoutALockOfItsOwn(t *testing.T) {
	commands := "begin {\"election\":5}\nstart 1\nstart 2\narm 1 stall\nread 1 1 lock\nread 1 2 nested\nread 2 3 lock\nflush\ntime 60000000\nflush\n"
	effects, complaint := feed(editedToy, commands)
	before, after, _ := strings.Cut(effects, "done\n")
	if !strings.HasPrefix(before, "reached 1 stall\nanswer 2 ok []\nanswer 3 ok []\n") || !strings.HasSuffix(after, "answer 1 ok []\ndone\n") {
		t.Errorf("the host wrote\n%s%s", effects, complaint)
	}
}

func runThatReads(seed int, key string) string {
	return fmt.Sprintf("begin {\"seed\":%d,\"election\":5}\nstart 1\nread 1 1 %s\nflush\n", seed, key)
}

func TestASeedRepeatsInAnyProcessAndAfterAnyRun(t *testing.T) {
	one, _ := feed(editedToy, runThatReads(1, "chance"))
	other, _ := feed(editedToy, runThatReads(2, "chance"))
	both, _ := feed(editedToy, runThatReads(2, "chance")+runThatReads(1, "chance"))
	if !strings.HasPrefix(one, "answer 1 info") || one == other || both != other+one {
		t.Errorf("alone, the seeds gave\n%s%s\nand together\n%s", other, one, both)
	}
}

func TestLeftoverGoroutinesLeadToARestartThatLosesNoCommand(t *testing.T) {
	effects, complaint := feed(editedToy, strings.Repeat(runThatReads(1, "leak"), 100))
	if strings.Count(effects, "done\n") != 100 || !strings.Contains(effects, "restarted=true") || strings.Contains(effects, "host 1") {
		t.Errorf("the host wrote\n%s%s", effects, complaint)
	}
}

func TestAPanicNamesItsNodeAndEndsTheHost(t *testing.T) {
	effects, complaint := feed(editedToy, runThatReads(1, "panic"))
	if effects != "panic 1\n" || !strings.HasPrefix(complaint, "panic: a bug of the library\n") {
		t.Errorf("the host wrote\n%s%s", effects, complaint)
	}
}

func TestABadCommandIsNamed(t *testing.T) {
	for command, wanted := range map[string]string{
		"stored 1":    "the id 1, which the host has not given",
		"tick 2":      "node 2, which is down",
		"tick one":    `"tick" lacks a number`,
		"dance 1 1 1": `no command "dance"`,
	} {
		if _, complaint := feed(plainToy, "begin {}\nstart 1\n"+command+"\n"); !strings.Contains(complaint, wanted) {
			t.Errorf("after %q the host said %q", command, complaint)
		}
	}
}
