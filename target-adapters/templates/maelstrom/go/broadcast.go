// Workload broadcast: a message that one node has acknowledged must reach all nodes in the end.
//
// Next: this node tells nobody. Pass each new message on to the neighbours. Then send it again until they acknowledge it,
// because a partition loses messages.
package main

var seen = map[int]bool{}
var neighbours []string

func main() {
	On("topology", func(sender string, request struct{ Topology map[string][]string }) (Body, error) {
		neighbours = request.Topology[Name]
		return nil, nil
	})
	On("broadcast", func(sender string, request struct{ Message int }) (Body, error) {
		seen[request.Message] = true
		return nil, nil
	})
	On("read", func(sender string, request struct{}) (Body, error) {
		messages := []int{}
		for message := range seen {
			messages = append(messages, message)
		}
		return Body{"messages": messages}, nil
	})
	Run()
}
