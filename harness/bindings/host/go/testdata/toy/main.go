// Toy is the host of the tests. Each node has one list, and tells node 1 of each append.
package main

import (
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand"
	randv2 "math/rand/v2"
	"os"
	"sync"
	"time"

	"partita/host"
	"partita/internal/trace"
)

type node struct {
	life  *host.Life
	list  *[]int64
	ticks uint64
}

func main() {
	host.Main([]string{"tick", "stop"}, func(life *host.Life) host.Node {
		if life.Variables["trace"] != "" {
			file := trace.Open("", life.Number)
			file.Start().Number("earlier", uint64(len(trace.Earlier[struct{}](file, "kept")))).Write()
			file.Line("kept").WriteAndKeep()
			time.AfterFunc(time.Second, func() { file.Line("late").Write() })
		}
		return &node{life: life, list: host.Disk(life, func() *[]int64 { return new([]int64) })}
	}, host.ElectionTimeout(time.Second))
}

func (n *node) Serve(request host.Request) host.Answer {
	switch {
	case request.Command == "append":
		n.life.Write(func() { *n.list = append(*n.list, request.Value) })
		n.life.Send(1, "Appended", func(receiver host.Node) { receiver.(*node).life.Log("heard") })
		return host.OK()
	case request.Command == "act" || request.Command == "change":
		n.life.Always(!n.life.Fails(request.Action), "nothing fails")
		return host.Fail(fmt.Errorf("%v after a kill: %t", request, n.life.AfterKill))
	case request.Key == "lock" || request.Key == "nested":
		var outer, inner sync.Mutex
		if request.Key == "nested" {
			outer.TryLock()
		}
		for range 1000 {
			inner.Lock()
			inner.Unlock()
		}
	case request.Key == "chance":
		return host.Info(errors.New(chance()))
	case request.Key == "leak":
		ballast := make([]byte, 8<<20)
		go func() { ballast[<-make(chan int)]++ }()
		// The host's restart sets this variable.
		_, restarted := os.LookupEnv("PARTITA_HOST_UNREAD")
		return host.Fail(fmt.Errorf("restarted=%t", restarted))
	case request.Key == "panic":
		panic("a bug of the library")
	}
	return host.List(*n.list)
}

// chance describes what each source of randomness gives.
func chance() string {
	var selected, timed, byText, byPointer, byInterface []int
	ready, fired := make(chan int), make(chan int)
	close(ready)
	texts, pointers, interfaces := map[string]int{}, map[*int]int{}, map[any]int{}
	for i := range 40 {
		select {
		case <-ready:
			selected = append(selected, 0)
		case <-ready:
			selected = append(selected, 1)
		}
		time.AfterFunc(0, func() { fired <- i })
		texts[fmt.Sprint(i)], pointers[&i], interfaces[&i] = i, i, i
	}
	for range 40 {
		timed = append(timed, <-fired)
	}
	for _, i := range texts {
		byText = append(byText, i)
	}
	for _, i := range pointers {
		byPointer = append(byPointer, i)
	}
	for _, i := range interfaces {
		byInterface = append(byInterface, i)
	}
	return fmt.Sprint(rand.Int(), randv2.Int(), cryptorand.Text(), selected, timed, byText, byPointer, byInterface)
}

func (n *node) Status() host.Status {
	status := host.Status{Role: host.Leader, Term: n.ticks}
	status.Voters.Add(1)
	status.Voters.Add(3)
	return status
}

func (n *node) Tick()    { n.ticks++ }
func (n *node) Stop()    { n.life.Hold() }
func (n *node) Release() {}
