// Workload kafka: a log for each key. Each message has one offset, and polls skip none.
//
// Next: two of these nodes give one offset to different messages. Keep the logs in the service lin-kv, and append with cas.
package main

type send struct {
	Key string
	Msg int
}

func main() {
	logs := map[string][]int{}
	committed := map[string]int{}
	On("send", func(sender string, request send) (Body, error) {
		logs[request.Key] = append(logs[request.Key], request.Msg)
		return Body{"offset": len(logs[request.Key]) - 1}, nil
	})
	On("poll", func(sender string, request struct{ Offsets map[string]int }) (Body, error) {
		messages := map[string][][2]int{}
		for key, first := range request.Offsets {
			for offset := first; offset < len(logs[key]); offset++ {
				messages[key] = append(messages[key], [2]int{offset, logs[key][offset]})
			}
		}
		return Body{"msgs": messages}, nil
	})
	On("commit_offsets", func(sender string, request struct{ Offsets map[string]int }) (Body, error) {
		for key, offset := range request.Offsets {
			if offset >= committed[key] {
				committed[key] = offset
			}
		}
		return nil, nil
	})
	On("list_committed_offsets", func(sender string, request struct{ Keys []string }) (Body, error) {
		offsets := map[string]int{}
		for _, key := range request.Keys {
			if offset, found := committed[key]; found {
				offsets[key] = offset
			}
		}
		return Body{"offsets": offsets}, nil
	})
	Run()
}
