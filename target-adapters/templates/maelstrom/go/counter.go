// Workloads g-counter and pn-counter: in the end, every node must read the sum of all deltas.
//
// Next: this node counts only what it was told itself. Keep the total in the service seq-kv, and change it with cas. Or
// keep a total for each node, and gossip them. In pn-counter deltas can be negative: which of two copies is the newer?
package main

func main() {
	total := 0
	On("add", func(sender string, request struct{ Delta int }) (Body, error) {
		total += request.Delta
		return nil, nil
	})
	On("read", func(sender string, request struct{}) (Body, error) {
		return Body{"value": total}, nil
	})
	Run()
}
