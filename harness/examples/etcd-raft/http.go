package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"go.etcd.io/raft/v3"
)

func (s *server) routes() http.Handler {
	routes := http.NewServeMux()
	routes.Handle("GET /lists/{key}", handler(s.read))
	routes.Handle("POST /lists/{key}", handler(s.append))
	routes.Handle("GET /status", handler(s.status))
	routes.Handle("POST /cluster/snapshot", handler(s.snapshot))
	routes.Handle("POST /cluster/{action}", handler(s.change))
	return routes
}

type handler func(*http.Request) (any, error)

func (h handler) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	ctx, cancel := context.WithTimeout(request.Context(), requestTimeout)
	defer cancel()
	switch result, err := h(request.WithContext(ctx)); {
	case err == nil:
		json.NewEncoder(response).Encode(result)
	case hadNoEffect(err):
		// This status promises that nothing happened.
		http.Error(response, err.Error(), http.StatusMisdirectedRequest)
	default:
		http.Error(response, err.Error(), http.StatusInternalServerError)
	}
}

func (s *server) append(request *http.Request) (any, error) {
	var value json.RawMessage
	if err := json.NewDecoder(request.Body).Decode(&value); err != nil {
		return nil, err
	}
	// Marshal puts the value on one line.
	_, err := s.node.call(request.Context(), command{key: request.PathValue("key"), value: string(must(json.Marshal(value)))})
	return nil, err
}

func (s *server) read(request *http.Request) (any, error) {
	list, err := s.node.call(request.Context(), command{key: request.PathValue("key")})
	return json.RawMessage(list), err
}

func (s *server) snapshot(request *http.Request) (any, error) {
	return nil, s.node.snapshot(request.Context())
}

func (s *server) change(request *http.Request) (any, error) {
	number, err := strconv.ParseUint(request.FormValue("number"), 10, 64)
	if err != nil || s.outboxes[number] == nil {
		return nil, fmt.Errorf("%w: there is no such node", errRefused)
	}
	return nil, s.node.change(request.Context(), request.PathValue("action"), publishedID(number))
}

func (s *server) status(*http.Request) (any, error) {
	n := s.node
	current := n.raft.Status()
	n.mutex.Lock()
	defer n.mutex.Unlock()
	status := map[string]any{
		"leader": nil, "term": current.GetTerm(), "applied": n.applied, "checksum": n.state.Checksum, "snapshot": n.snapshotIndex,
		"members": numbersOf(n.allMembers()), "learners": numbersOf(n.members.GetLearners()),
	}
	if current.Lead != raft.None {
		status["leader"] = numberOf(current.Lead)
	}
	return status, nil
}
