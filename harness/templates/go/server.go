// A key-value server with copies: PUT /kv/KEY stores a value, GET /kv/KEY answers it.
//
// Node 1 is the primary. It alone takes writes, keeps them in a file, and sends them to the copies.
// (It survives being killed, but not a power cut: it never calls Sync.)
package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

var (
	number, address, peerAddress, cluster, data = os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]

	isPrimary = number == "1"
	copies    = strings.Split(cluster, ",")[1:]
)

// THE BUG: every node answers reads, though a copy misses writes while it is down or cut off.
var answersReads = true // The cure: var answersReads = isPrimary

type entry struct {
	version int
	value   string
}

var (
	lock   sync.Mutex
	values = map[string]entry{}
	writes *os.File
	peers  = http.Client{Timeout: 200 * time.Millisecond}
)

// A write is a line: version, key, value. One that is older than the stored version is ignored.
func remember(write string) {
	words := strings.SplitN(write, " ", 3)
	version, _ := strconv.Atoi(words[0])
	if key := words[1]; version > values[key].version {
		values[key] = entry{version, words[2]}
	}
}

func store(write string) {
	if _, err := fmt.Fprintln(writes, write); err != nil {
		log.Fatal(err)
	}
	remember(write)
}

func send(node, write string) {
	request, _ := http.NewRequest("PUT", "http://"+node+"/copy", strings.NewReader(write))
	if response, err := peers.Do(request); err == nil { // otherwise the copy misses this write
		response.Body.Close()
	}
}

func read(w http.ResponseWriter, key string) {
	if !answersReads {
		http.Error(w, "only the primary answers reads", 421)
		return
	}
	lock.Lock()
	found, isThere := values[key]
	lock.Unlock()
	if !isThere {
		http.NotFound(w, nil)
		return
	}
	fmt.Fprint(w, found.value)
}

func write(w http.ResponseWriter, key, value string) {
	if !isPrimary {
		http.Error(w, "only the primary takes writes", 421)
		return
	}
	lock.Lock()
	write := fmt.Sprint(values[key].version+1, " ", key, " ", value)
	store(write)
	lock.Unlock()
	for _, node := range copies {
		send(node, write)
	}
}

func handle(w http.ResponseWriter, r *http.Request) {
	key := strings.TrimPrefix(r.URL.Path, "/kv/")
	body, err := io.ReadAll(r.Body)
	switch {
	case err != nil: // the request is not complete
	case r.Method == "GET":
		read(w, key)
	case r.URL.Path == "/copy":
		lock.Lock()
		store(string(body))
		lock.Unlock()
	default:
		write(w, key, string(body))
	}
}

func main() {
	var err error
	if writes, err = os.OpenFile(data+"/writes", os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644); err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(writes); lines.Scan(); {
		remember(lines.Text())
	}
	go func() { log.Fatal(http.ListenAndServe(peerAddress, http.HandlerFunc(handle))) }()
	log.Fatal(http.ListenAndServe(address, http.HandlerFunc(handle)))
}
