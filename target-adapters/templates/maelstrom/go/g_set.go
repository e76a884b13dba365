// Workload g-set: a set that only grows. In the end, every node must have every acknowledged element.
//
// Next: this node tells nobody. Send the whole set to the peers every half second, and merge what they send.
package main

func main() {
	elements := map[int]bool{}
	On("add", func(sender string, request struct{ Element int }) (Body, error) {
		elements[request.Element] = true
		return nil, nil
	})
	On("read", func(sender string, request struct{}) (Body, error) {
		value := []int{}
		for element := range elements {
			value = append(value, element)
		}
		return Body{"value": value}, nil
	})
	Run()
}
