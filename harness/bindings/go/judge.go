package partita

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	// Porcupine decides most histories within this time, and those then cost nothing more.
	headStart = 100 * time.Millisecond
	// Later our search gets one part in so many of the time, which bounds what it adds if Porcupine decides after all.
	share = 16
	tick  = 10 * time.Millisecond
	// With fewer timeouts in a part, their subsets cost Porcupine too little for our search to win on its share.
	timeoutsMin = 8
	// Porcupine does not say which part is invalid, and a call for each of many small parts would cost more than their search.
	groupsMax = 64
)

// A race is one check: Porcupine's search, and ours in the pauses that we make in its steps. So the model is called from as
// many goroutines at once as Porcupine alone would use.
type race struct {
	ctx   context.Context
	model *checkedModel
	began time.Time
	isDue atomic.Bool
	// The verdict is known, or the model has panicked. This is read in every step, and is faster than ctx.
	isOver atomic.Bool
	// Held while our search runs. It guards spent, and the searches of the groups.
	turn  sync.Mutex
	spent time.Duration
	// The first panic of the model in Porcupine's search.
	failure atomic.Pointer[error]
}

// A group is the parts of one call of Porcupine.
type group struct {
	parts     []part
	hasLooked bool
	searches  *searches
	// Our searches have decided. From then on every step is refused, as Porcupine can't be stopped otherwise.
	isDecided atomic.Bool
	verdict   porcupine.CheckResult
	info      porcupine.LinearizationInfo
}

// A detail is what a caller wants to know.
type detail int

const (
	onlyVerdict detail = iota
	withInfo
	withStory
)

func judge(given porcupine.Model, parts []part, limit time.Duration, wanted detail) (Result, porcupine.LinearizationInfo, error) {
	var info porcupine.LinearizationInfo
	began, isVerbose := time.Now(), wanted == withInfo
	model, err := newCheckedModel(given)
	if err != nil {
		return Result{}, info, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	r := &race{ctx: ctx, model: model, began: began}
	end := func() {
		r.isOver.Store(true)
		cancel()
	}
	defer end()
	defer time.AfterFunc(headStart, r.keepTime).Stop()

	timeout := limit
	if limit < math.MaxInt64/2 {
		timeout += limit / 5
	}
	count := len(parts)
	if isVerbose {
		// Only a single call gives the information for all parts.
		count = 1
	} else if count > groupsMax {
		count = groupsMax
	}
	ended := make(chan *group, count)
	for number := 0; number < count; number++ {
		g := &group{parts: parts[number*len(parts)/count : (number+1)*len(parts)/count]}
		run := func() {
			r.run(g, timeout, isVerbose)
			ended <- g
		}
		if count == 1 {
			run()
		} else {
			go run()
		}
	}

	result := Result{Verdict: "valid", Story: "The operations are linearizable."}
	for ; count > 0; count-- {
		g := <-ended
		if failure := r.failure.Load(); failure != nil {
			return Result{}, info, *failure
		}
		if info = g.info; isVerbose && g.isDecided.Load() {
			info = g.searches.info()
		}
		switch g.verdict {
		case porcupine.Illegal:
			end()
			return g.explain(model, parts, time.Since(began), wanted == withStory), info, nil
		case porcupine.Unknown:
			result = Result{Verdict: "unknown", Story: fmt.Sprintf("The search did not end within %v.", limit)}
		}
	}
	return result, info, nil
}

func (r *race) keepTime() {
	if r.ctx.Err() == nil {
		r.isDue.Store(true)
		time.AfterFunc(tick, r.keepTime)
	}
}

func (r *race) run(g *group, timeout time.Duration, isVerbose bool) {
	model := porcupine.Model{
		Partition: func([]porcupine.Operation) [][]porcupine.Operation {
			lists := make([][]porcupine.Operation, len(g.parts))
			for at, it := range g.parts {
				lists[at] = it.operations
			}
			return lists
		},
		Init: func() any {
			defer func() { r.fail(recover()) }()
			return r.model.Init()
		},
		StepContext: func(ctx context.Context, state, input, output any) (bool, any) {
			if r.isDue.Load() {
				r.takeTurn(ctx, g)
			}
			if g.isDecided.Load() || r.isOver.Load() {
				return false, nil
			}
			if !isVerbose {
				// Such a call does not wait for its steps, and another group's violation must end them too.
				ctx = r.ctx
			}
			hasReturned := false
			defer func() {
				if !hasReturned {
					r.fail(recover())
				}
			}()
			isPossible, next := r.model.step(ctx, state, input, output)
			hasReturned = true
			return isPossible, next
		},
		Equal: func(a, b any) bool {
			hasReturned := false
			defer func() {
				if !hasReturned {
					r.fail(recover())
				}
			}()
			isEqual := r.model.Equal(a, b)
			hasReturned = true
			return isEqual
		},
	}
	if r.model.Hash != nil {
		model.Hash = func(state any) uint64 {
			defer func() { r.fail(recover()) }()
			return r.model.Hash(state)
		}
	}
	if isVerbose {
		g.verdict, g.info = porcupine.CheckOperationsVerbose(model, nil, timeout)
	} else {
		g.verdict = porcupine.CheckOperationsTimeout(model, nil, timeout)
	}
	if g.isDecided.Load() {
		g.verdict = g.searches.verdict()
	}
}

// takeTurn lets our searches use what is left of their share. Porcupine ends ctx when it needs no more answers.
func (r *race) takeTurn(ctx context.Context, g *group) {
	if !r.turn.TryLock() {
		return
	}
	defer r.turn.Unlock()
	if g.isDecided.Load() || ctx.Err() != nil {
		return
	}
	r.isDue.Store(false)
	began := time.Now()
	left := began.Sub(r.began)/share - r.spent
	if left <= 0 {
		return
	}
	defer func() { r.spent += time.Since(began) }()
	for at := 0; !g.hasLooked && g.searches == nil && at < len(g.parts); at++ {
		if _, count := timeouts(g.parts[at].operations); count >= timeoutsMin {
			g.searches = newSearches(r.ctx, r.model, g.parts)
		}
	}
	g.hasLooked = true
	if g.searches != nil {
		g.searches.advance(ctx, began.Add(left))
		g.isDecided.Store(g.searches.verdict() != porcupine.Unknown)
	}
}

// fail notes a panic of the model, which would end the program from Porcupine's goroutines. Around the frequent calls recover is
// called only after one, as it costs as much as a small step.
func (r *race) fail(failure any) {
	if failure != nil {
		err := panicError(failure)
		r.failure.CompareAndSwap(nil, &err)
		r.isOver.Store(true)
	}
}

// panicError names the line that panicked, while the panic is being recovered.
func panicError(failure any) error {
	counters := make([]uintptr, 32)
	frames := runtime.CallersFrames(counters[:runtime.Callers(1, counters)])
	for isBelowPanic := false; ; {
		frame, hasMore := frames.Next()
		isOfRuntime := strings.HasPrefix(frame.Function, "runtime.") || strings.HasPrefix(frame.Function, "internal/")
		if !hasMore || isBelowPanic && !isOfRuntime {
			return fmt.Errorf("partita: %s:%d: panic: %v", frame.File, frame.Line, failure)
		}
		isBelowPanic = isBelowPanic || isOfRuntime
	}
}

// A checkedModel is the user's model, with an Equal in any case.
type checkedModel struct {
	porcupine.Model
	// A first state that Step never gets. If it changes all the same, Init hands out memory that Step writes to.
	first      any
	firstPrint uint64
}

func newCheckedModel(given porcupine.Model) (model *checkedModel, err error) {
	if given.Init == nil || given.Step == nil && given.StepContext == nil {
		return nil, errors.New("partita: a model needs Init, and Step or StepContext")
	}
	defer func() {
		if failure := recover(); failure != nil {
			err = panicError(failure)
		}
	}()
	model = &checkedModel{Model: given, first: given.Init()}
	model.firstPrint = fingerprint(model.first)
	if model.Equal == nil {
		model.Equal = isEqual
	}
	return model, nil
}

// isEqual is Porcupine's ==, but does not panic on slices and maps, even inside an interface.
func isEqual(a, b any) bool {
	if isComparable(a) {
		return a == b
	}
	return reflect.DeepEqual(a, b)
}

func (m *checkedModel) step(ctx context.Context, state, input, output any) (isPossible bool, next any) {
	if m.StepContext != nil {
		isPossible, next = m.StepContext(ctx, state, input, output)
	} else {
		isPossible, next = m.Step(state, input, output)
	}
	if !isPossible && isUnknown(output) {
		// It may never have happened.
		return true, state
	}
	return isPossible, next
}
