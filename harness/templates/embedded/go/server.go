// An embedded store behind HTTP. The definition lists the calls. To test your own engine, change store.go.
//
// Values are JSON, of any length. They are stored as they come and never parsed on the way out, so that damage reaches Partita.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

var (
	open      sync.RWMutex // calls share it, so they overlap; only the close has it alone
	options   Options
	store     *Store
	holding   sync.RWMutex // guards snapshots, so that none is released during a read
	snapshots = map[string]*View{}
)

// The answer to a request. A call is known by its method, the first part of its path, and the number of further parts.
func perform(method, path string, body []byte) (string, error) {
	parts := strings.Split(strings.TrimPrefix(path, "/"), "/")
	p := parts[1:]
	switch call := fmt.Sprint(method, " ", parts[0], " ", len(p)); call {
	case "PUT key 2":
		return "", store.Write(Write{p[0], p[1], string(body)})
	case "GET key 2":
		return orNull(store.Get(p[0], p[1]))
	case "DELETE key 2":
		return "", store.Write(Write{p[0], p[1], ""})
	case "POST batch 0", "POST batch 1":
		return "", withBatch(p, body, store.Write)
	case "POST load 1":
		return "", withBatch(p, body, store.Load)
	case "GET entries 1":
		return listing(store.Scan(p[0]))
	case "DELETE entries 1":
		return "", store.Clear(p[0])
	case "GET range 3":
		return listing(store.Range(p[0], p[1], p[2], false))
	case "GET reverse-range 3":
		return listing(store.Range(p[0], p[1], p[2], true))
	case "DELETE range 3":
		return "", store.DeleteRange(p[0], p[1], p[2])
	case "PUT snapshot 1":
		snapshot, err := store.Snapshot()
		if err == nil {
			err = hold(p[0], snapshot)
		}
		return "", err
	case "GET snapshot 2", "GET snapshot 3":
		holding.RLock()
		defer holding.RUnlock()
		snapshot, isHeld := snapshots[p[0]]
		if !isHeld {
			return "", errors.New("no such snapshot")
		}
		if len(p) == 2 {
			return listing(snapshot.Scan(p[1]))
		}
		return orNull(snapshot.Get(p[1], p[2]))
	case "DELETE snapshot 1":
		return "", hold(p[0], nil)
	case "PUT space 1":
		return "", store.CreateSpace(p[0])
	case "DELETE space 1":
		return "", store.DropSpace(p[0])
	case "GET spaces 0":
		names, err := store.Spaces()
		text, _ := json.Marshal(append([]string{}, names...)) // a nil slice would give null
		return string(text), err
	case "POST sync 0":
		return "", store.Sync()
	case "POST compact 0":
		return "", store.Compact()
	case "GET verify 0":
		return "", store.Verify()
	case "POST recover 0":
		return recovered(string(body))
	}
	return "", errors.New("no such call")
}

// All entries of a second store, in a folder that a crash has left.
func recovered(folder string) (string, error) {
	second, err := Open(folder, options)
	if err != nil {
		return "", err
	}
	var members []string
	spaces, err := second.Spaces()
	for _, space := range spaces {
		entries, failure := listing(second.Scan(space))
		members, err = append(members, `"`+space+`":`+entries), errors.Join(err, failure)
	}
	return "{" + strings.Join(members, ",") + "}", errors.Join(err, second.Close())
}

// Passes on the writes in a body. Each is a space, unless the path has named it, a key and a value.
func withBatch(space []string, body []byte, write func(...Write) error) error {
	var rows [][]json.RawMessage
	if err := json.Unmarshal(body, &rows); err != nil {
		return err
	}
	var batch []Write
	for _, row := range rows {
		words := append([]string{}, space...)
		for _, item := range row {
			words = append(words, string(item))
		}
		if len(words) != 3 {
			return errors.New("a write needs a space, a key and a value")
		}
		if words[2] == "null" {
			words[2] = ""
		}
		batch = append(batch, Write{strings.Trim(words[0], `"`), strings.Trim(words[1], `"`), words[2]})
	}
	return write(batch...)
}

func orNull(value string, isThere bool, err error) (string, error) {
	if !isThere {
		value = "null"
	}
	return value, err
}

func listing(entries []Entry, err error) (string, error) {
	var items []string
	for _, e := range entries {
		items = append(items, `["`+e.Key+`",`+e.Value+`]`)
	}
	return "[" + strings.Join(items, ",") + "]", err
}

// Releases the snapshot with this number, and holds the next one instead, unless that is nil.
func hold(number string, next *View) (err error) {
	holding.Lock()
	defer holding.Unlock()
	if snapshot, isHeld := snapshots[number]; isHeld {
		delete(snapshots, number)
		err = snapshot.Release()
	}
	if next != nil {
		snapshots[number] = next
	}
	return err
}

// Answers the requests of one connection, each in one write. Go has set TCP_NODELAY.
func serve(connection net.Conn) {
	defer connection.Close()
	for reader := bufio.NewReader(connection); ; {
		request, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		body, err := io.ReadAll(request.Body)
		if err != nil { // the client has gone, and a part of a value must not be stored
			return
		}
		open.RLock()
		answer, err := perform(request.Method, request.URL.Path, body)
		open.RUnlock()
		status := 200
		if err != nil { // a write may have happened all the same, and that is how Partita takes a 500
			log.Println(request.Method, request.URL.Path, err)
			status, answer = 500, err.Error()
		}
		fmt.Fprintf(connection, "HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s", status, len(answer), answer)
	}
}

func main() {
	if len(os.Args) != 6 {
		log.Fatal("expected: address, data, synced or unsynced, checksum, writes between compactions")
	}
	address, data, writes, checksum := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	compactAfter, err := strconv.Atoi(os.Args[5])
	if err != nil {
		log.Fatal(err)
	}
	options = Options{writes != "unsynced", checksum, compactAfter}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	// The store comes first, because Partita takes an open port to mean that it is open.
	if store, err = Open(data, options); err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for {
			if connection, err := listener.Accept(); err == nil {
				go serve(connection)
			}
		}
	}()
	<-stop
	open.Lock() // it is never unlocked, so that no request follows the close
	for number := range snapshots {
		err = errors.Join(err, hold(number, nil))
	}
	if err = errors.Join(err, store.Close()); err != nil {
		log.Fatal(err)
	}
}
