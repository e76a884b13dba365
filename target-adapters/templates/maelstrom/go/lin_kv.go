// Workload lin-kv: registers with read, write and compare-and-set. All nodes together must act like one.
//
// Next: each of these nodes has its own registers. Forward all requests to one node. Then replace it when it is cut off,
// without losing a write: that is Raft.
package main

func main() {
	store := map[int]int{}
	On("read", func(sender string, request struct{ Key int }) (Body, error) {
		value, found := store[request.Key]
		if !found {
			return nil, Error{NoSuchKey, "no such key"}
		}
		return Body{"value": value}, nil
	})
	On("write", func(sender string, request struct{ Key, Value int }) (Body, error) {
		store[request.Key] = request.Value
		return nil, nil
	})
	On("cas", func(sender string, request struct{ Key, From, To int }) (Body, error) {
		value, found := store[request.Key]
		if !found {
			return nil, Error{NoSuchKey, "no such key"}
		}
		if value != request.From {
			return nil, Error{PreconditionFailed, "it has another value"}
		}
		store[request.Key] = request.To
		return nil, nil
	})
	Run()
}
