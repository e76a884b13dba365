// Workload txn-list-append: transactions that read lists and append to them. A step is [function, key, value].
//
// Next: two of these nodes have different lists. Let the service lin-kv put all transactions into one order.
package main

func main() {
	lists := map[any][]any{}
	On("txn", func(sender string, request struct{ Txn [][]any }) (Body, error) {
		for _, step := range request.Txn {
			if key := step[1]; step[0] == "append" {
				lists[key] = append(lists[key], step[2])
			} else {
				step[2] = lists[key]
			}
		}
		return Body{"txn": request.Txn}, nil
	})
	Run()
}
