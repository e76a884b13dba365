// Workload echo: answer each request with what it carried.
//
// There is nothing to improve here. Next: the workload unique-ids.
package main

func main() {
	On("echo", func(sender string, request struct{ Echo any }) (Body, error) {
		return Body{"echo": request.Echo}, nil
	})
	Run()
}
