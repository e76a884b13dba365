// Workload unique-ids: no two replies may have the same id, which can be any JSON value.
//
// Next: every node counts from 0, so two nodes collide. Tell them apart without messages, which a partition would stop.
package main

func main() {
	next := 0
	On("generate", func(sender string, request struct{}) (Body, error) {
		id := next
		next++
		return Body{"id": id}, nil
	})
	Run()
}
