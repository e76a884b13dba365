package partita

import (
	"context"
	"fmt"
	"html"
	"math"
	"reflect"
	"regexp"
	"sort"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	// The story gets this time, and a twentieth of what the verdict has taken.
	storyTime = 500 * time.Millisecond
	// So many steps before the refusal are told.
	toldMax = 3
)

// explain tells of a group in which Porcupine found no order. That is a violation, unless the search for the story shows that
// the model has misled Porcupine. Then nothing is known, since the other groups were cut short.
func (g *group) explain(model *checkedModel, all []part, taken time.Duration, isTold bool) Result {
	found := g.found(model, storyTime+taken/20)
	s := found.guilty
	suspects := 0
	for _, other := range found.all {
		switch {
		case other.outcome == impure:
			return g.misled(all, "But the model changes a state that it was given, or is not a pure function otherwise, "+
				"so that proves nothing. Let Step change a copy.")
		case found.guilty != nil || other.outcome == valid:
		case s == nil || other.outcome == broken:
			s, suspects = other, suspects+1
		default:
			suspects++
		}
	}
	switch {
	case s == nil:
		return g.misled(all, "But there is an order that Step accepts. "+
			"See whether the model's Equal takes different states for the same.")
	case !isTold:
		return Result{Verdict: "invalid"}
	case s.outcome == broken:
		return g.withoutStory(all, fmt.Sprintf("There is no explanation, as the model broke in the search for one: %v.", s.failure))
	case suspects > 1 || s.best.furthest == nil:
		return g.withoutStory(all, "The time for an explanation ran out.")
	}

	opening, order := fmt.Sprintf("%s are not linearizable.", subject(s.part, all)), s.order()
	culprit := s.operations[s.best.culprit]
	story := fmt.Sprintf("No order explains %s, %s.", name(model.Model, culprit), s.when(culprit))
	if s.outcome != invalid {
		story = fmt.Sprintf("The time for an explanation ran out, so the violation may lie later than %s, %s, which no order had explained by then.",
			name(model.Model, culprit), s.when(culprit))
	}
	story += attempt(model, s.operations, order, culprit)
	result := Result{Verdict: "invalid", Story: opening + "\n" + story}
	var err error
	if result.Report, err = report(model.Model, s.operations, order, s.best.culprit, opening, story); err != nil {
		result.Story += fmt.Sprintf("\nThere is no report: %v", err)
	}
	return result
}

// found is what our searches know of the group after at most this time more.
func (g *group) found(model *checkedModel, limit time.Duration) *searches {
	if g.isDecided.Load() {
		return g.searches
	}
	var suspects []part
	partials := g.info.PartialLinearizations()
	for at, it := range g.parts {
		if at >= len(partials) || len(partials[at]) != 1 || len(partials[at][0]) < len(it.operations) {
			suspects = append(suspects, it)
		}
	}
	// A StepContext that takes very long is cut short. Its search is then still running, and must not be read.
	ctx, cancel := context.WithTimeout(context.Background(), 10*limit)
	defer cancel()
	found := newSearches(ctx, model, suspects)
	if found.advance(ctx, time.Now().Add(limit)); ctx.Err() != nil {
		return newSearches(ctx, model, suspects)
	}
	return found
}

func (g *group) withoutStory(all []part, why string) Result {
	of := "the operations"
	if len(g.parts) == 1 {
		of = "t" + subject(g.parts[0], all)[1:]
	}
	return Result{Verdict: "invalid", Story: fmt.Sprintf("No order of %s was found.\n%s", of, why)}
}

func (g *group) misled(all []part, why string) Result {
	return Result{Verdict: "unknown", Story: g.withoutStory(all, why).Story}
}

// attempt tells how the order ends, if the model refuses the culprit there.
func attempt(model *checkedModel, operations []porcupine.Operation, order []int, culprit porcupine.Operation) (text string) {
	// The search has taken these steps, but maybe not the last.
	defer func() { _ = recover() }()
	state, names := model.Init(), []string{}
	for at, operation := range order {
		it := operations[operation]
		if _, state = model.step(context.Background(), state, it.Input, it.Output); at >= len(order)-toldMax {
			names = append(names, name(model.Model, it))
		}
	}
	if isPossible, _ := model.step(context.Background(), state, culprit.Input, culprit.Output); isPossible {
		return ""
	}
	when := "after " + strings.Join(names, ", then ")
	if len(order) == 0 {
		when = "at the start"
	} else if len(order) > toldMax {
		when = fmt.Sprintf("after %d steps that end with %s", len(order), strings.Join(names, ", then "))
	}
	described := describe(func() string { return model.DescribeState(state) }, withoutMarkup, "%+v", state)
	return fmt.Sprintf(" In one attempt, %s, the state is %s, and the model refuses it.", when, described)
}

func (p part) when(operation porcupine.Operation) string {
	switch {
	case p.events != nil:
		return fmt.Sprintf("whose events have the Id %d", p.events[operation.Call].Id)
	case operation.Return == math.MaxInt64:
		return fmt.Sprintf("which was called at %d and never returned", operation.Call)
	}
	return fmt.Sprintf("which was called at %d and returned at %d", operation.Call, operation.Return)
}

func name(model porcupine.Model, operation porcupine.Operation) string {
	return fmt.Sprintf("`%s` by client %d", description(model, operation), operation.ClientId)
}

func description(model porcupine.Model, it porcupine.Operation) string {
	asItIs := func(text string) string { return text }
	if isUnknown(it.Output) {
		// DescribeOperation need not know this output.
		return describe(nil, asItIs, "%+v -> unknown", it.Input)
	}
	return describe(func() string { return model.DescribeOperation(it.Input, it.Output) }, asItIs, "%+v -> %+v", it.Input, it.Output)
}

// describe returns one line: the model's own words, or else the values. A check does not need these functions of the model, so
// they may be missing, or panic.
func describe(own func() string, clean func(string) string, format string, values ...any) (text string) {
	const lettersMax = 600
	defer func() {
		if _ = recover(); strings.TrimSpace(text) == "" {
			text = fmt.Sprintf(format, values...)
		}
		if text = lineBreaks.ReplaceAllString(strings.ToValidUTF8(text, "?"), " "); text == "" {
			text = `""`
		}
		if letters := []rune(text); len(letters) > lettersMax {
			text = string(letters[:lettersMax]) + "..."
		}
	}()
	return clean(own())
}

var (
	lineBreaks = regexp.MustCompile(`\s*[\n\r]\s*`)
	markup     = regexp.MustCompile(`(?i)<!--.*?-->|</?(b|br|code|div|em|h[1-6]|hr|i|li|ol|p|pre|span|strong|table|tbody|td|th|thead|tr|u|ul)(\s[^<>]*)?/?>`)
	isMarkup   = regexp.MustCompile(`(?i)</[a-z1-6]+>|<br\s*/?>`)
)

// withoutMarkup makes text of a state that was described in HTML, as Porcupine's page allows. Text such as <nil> or a<b stays.
func withoutMarkup(text string) string {
	if !isMarkup.MatchString(text) {
		return text
	}
	text = markup.ReplaceAllStringFunc(text, func(tag string) string {
		if tag = strings.ToLower(tag); tag == "</li>" || tag == "</tr>" || tag == "</p>" {
			return "\x00"
		}
		return " "
	})
	var rows []string
	for _, row := range strings.Split(text, "\x00") {
		if words := strings.Fields(row); len(words) > 0 {
			rows = append(rows, strings.Join(words, " "))
		}
	}
	return html.UnescapeString(strings.Join(rows, "; "))
}

// subject names a part. Porcupine's parts have no names, so this looks for a field of the inputs that has one value in all
// operations of the part, and in no other.
func subject(p part, all []part) string {
	if len(all) == 1 {
		return "The operations"
	}
	for _, path := range paths(reflect.ValueOf(p.operations[0].Input), nil) {
		key, count := valueAt(p.operations[0].Input, path), 0
		isKey := func(it porcupine.Operation) bool {
			value := valueAt(it.Input, path)
			return value.IsValid() && value.Equal(key)
		}
		for count < len(p.operations) && isKey(p.operations[count]) {
			count++
		}
		if count < len(p.operations) {
			continue
		}
		for at := 0; at < len(all) && count >= 0; at++ {
			for _, it := range all[at].operations {
				if isKey(it) {
					count--
				}
			}
		}
		if count == 0 {
			shown := "%v"
			if key.Kind() == reflect.String {
				shown = "%.200q"
			}
			return fmt.Sprintf("The operations with %s "+shown, strings.Join(append([]string{"input"}, path...), "."), key)
		}
	}
	return fmt.Sprintf("The operations in one of the %d partitions", len(all))
}

func behindPointers(value reflect.Value) reflect.Value {
	for value.Kind() == reflect.Pointer || value.Kind() == reflect.Interface {
		value = value.Elem()
	}
	return value
}

// paths lists the ways to the strings and integers in a value, through fields and the string keys of maps.
func paths(value reflect.Value, path []string) (all [][]string) {
	const depthMax = 4
	var names []string
	switch value = behindPointers(value); {
	case value.Kind() == reflect.String || value.CanInt() || value.CanUint():
		return [][]string{path}
	case len(path) == depthMax:
	case value.Kind() == reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			names = append(names, value.Type().Field(i).Name)
		}
	case value.Kind() == reflect.Map && value.Type().Key() == reflect.TypeOf(""):
		for _, key := range value.MapKeys() {
			names = append(names, key.String())
		}
		sort.Strings(names)
	}
	for _, name := range names {
		all = append(all, paths(member(value, name), append(path[:len(path):len(path)], name))...)
	}
	return all
}

func member(value reflect.Value, name string) reflect.Value {
	switch {
	case value.Kind() == reflect.Struct:
		if field, exists := value.Type().FieldByName(name); exists && len(field.Index) == 1 {
			return value.Field(field.Index[0])
		}
	case value.Kind() == reflect.Map && value.Type().Key() == reflect.TypeOf(""):
		return value.MapIndex(reflect.ValueOf(name))
	}
	return reflect.Value{}
}

func valueAt(input any, path []string) reflect.Value {
	value := behindPointers(reflect.ValueOf(input))
	for _, name := range path {
		value = behindPointers(member(value, name))
	}
	return value
}
