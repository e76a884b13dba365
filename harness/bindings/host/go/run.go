package host

import (
	"fmt"
	"strconv"
	"sync"
	"testing/synctest"
	"time"

	"partita/internal/trace"
)

const mostNodes = 9

// run is all that the host knows from one `begin` to the next. It lives in one bubble.
type run struct {
	program
	settings Settings
	output   *output
	began    time.Time
	slots    [mostNodes + 1]slot
	messages table[message]
	writes   table[write]
}

// slot is what a node has through all of its lives.
type slot struct {
	life      *Life // This is nil while the node is down.
	disk      any
	wasKilled bool
	sink      trace.Sink
}

type message struct {
	to      int
	deliver func(Node)
}

type write struct {
	life           *Life
	change, stored func()
}

// carryOut returns when the nodes have done all that the command lets them do.
func (r *run) carryOut(command *command) {
	switch command.name {
	case "time":
		time.Sleep(r.scaled(time.Duration(command.number())*time.Microsecond) - time.Since(r.began))
	case "start":
		r.startNode(command.number())
	case "tick":
		life := r.life(command.number())
		life.spawn(life.node.(Ticker).Tick)
	case "deliver":
		message := r.messages.get(command.number())
		life := r.life(message.to)
		life.spawn(func() { message.deliver(life.node) })
	case "stored":
		write := r.writes.get(command.number())
		write.change()
		if !write.life.silenced.Load() {
			write.stored()
		}
	case "arm", "disarm":
		r.life(command.number()).arm(command.word(), command.name == "arm")
	case "crash", "kill":
		life := r.life(command.number())
		r.slots[life.Number].wasKilled = command.name == "kill"
		for command.hasMore() {
			r.writes.get(command.number()).change()
		}
		r.crash(life)
	case "stop":
		life := r.life(command.number())
		life.spawn(func() {
			life.node.(Stopper).Stop()
			life.awaitAnswers()
			life.Exit()
		})
	case "flush":
		r.flush()
		return
	default:
		life, id := r.life(command.number()), command.number()
		request := command.request()
		life.spawn(func() { life.serve(id, request) })
	}
	synctest.Wait()
}

// scaled turns the simulator's time into that of the nodes.
func (r *run) scaled(elapsed time.Duration) time.Duration {
	if r.electionTimeout == 0 {
		return elapsed
	}
	speed := float64(r.electionTimeout) / float64(time.Duration(r.settings.Election)*Tick)
	return time.Duration(float64(elapsed) * speed)
}

func (r *run) life(number int) *Life {
	life := r.slots[number].life
	if life == nil {
		check(fmt.Errorf("a command is for node %d, which is down", number))
	}
	return life
}

func (r *run) startNode(number int) {
	slot := &r.slots[number]
	life := &Life{Settings: r.settings, Number: number, AfterKill: slot.wasKilled, run: r, visits: map[uint64]uint64{}, crashed: make(chan struct{})}
	slot.life, slot.sink.Name = life, "n"+strconv.Itoa(number)
	slot.sink.During(life.TraceWriter(), func() {
		life.blameForPanic(func() { life.node = r.start(life) })
	})
	setStall(nil)
	life.started.Store(true)
}

func (r *run) crash(life *Life) {
	r.slots[life.Number].life = nil
	life.silenced.Store(true)
	close(life.crashed)
	go life.node.Release()
}

func (r *run) flush() {
	for number := range r.slots {
		if life := r.slots[number].life; life != nil {
			life.askStatus()
		}
	}
	synctest.Wait()
	for number := range r.slots {
		if life := r.slots[number].life; life != nil {
			life.reportStatus()
		}
	}
	r.output.begin("done").end()
	r.output.flush()
}

// end gives the goroutines time to end, since those that outlive their bubble are never freed.
func (r *run) end() {
	for number := range r.slots {
		if life := r.slots[number].life; life != nil {
			r.crash(life)
		}
	}
	time.Sleep(10 * time.Second)
	// A goroutine that is left over must not keep the whole run in memory.
	clear(r.slots[:])
	r.messages.clear()
	r.writes.clear()
}

// table gives ids, which begin at 1.
type table[Item any] struct {
	mutex sync.Mutex
	items []Item
}

func (t *table[Item]) add(item Item) (id int) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.items = append(t.items, item)
	return len(t.items)
}

func (t *table[Item]) get(id int) Item {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if id < 1 || id > len(t.items) {
		check(fmt.Errorf("a command has the id %d, which the host has not given", id))
	}
	return t.items[id-1]
}

func (t *table[Item]) clear() {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.items = nil
}
