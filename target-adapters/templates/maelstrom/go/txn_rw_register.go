// Workload txn-rw-register: transactions of reads and writes. A step is [function, key, value].
//
// Next: two of these nodes never see each other's writes, which only the weak isolation levels allow. Send each
// transaction's last writes to the peers, with a timestamp that decides which write wins.
package main

func main() {
	store := map[any]any{}
	On("txn", func(sender string, request struct{ Txn [][]any }) (Body, error) {
		for _, step := range request.Txn {
			if key := step[1]; step[0] == "w" {
				store[key] = step[2]
			} else {
				step[2] = store[key]
			}
		}
		return Body{"txn": request.Txn}, nil
	})
	Run()
}
