package main

import (
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/hashicorp/raft"
)

func (s *server) routes() http.Handler {
	routes := http.NewServeMux()
	routes.Handle("GET /lists/{key}", handler(s.getList))
	routes.Handle("POST /lists/{key}", handler(s.postValue))
	routes.Handle("GET /status", handler(s.getStatus))
	routes.Handle("POST /cluster/{action}", handler(s.postChange))
	return routes
}

type handler func(*http.Request) (any, error)

func (h handler) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	switch result, err := h(request); {
	case err == nil:
		json.NewEncoder(response).Encode(result)
	case hadNoEffect(err):
		http.Error(response, err.Error(), http.StatusMisdirectedRequest)
	default:
		http.Error(response, err.Error(), http.StatusInternalServerError)
	}
}

func (s *server) getList(request *http.Request) (any, error) {
	return s.read(request.PathValue("key"))
}

func (s *server) postValue(request *http.Request) (any, error) {
	var value int64
	if err := json.NewDecoder(request.Body).Decode(&value); err != nil {
		return nil, err
	}
	return nil, s.append(request.PathValue("key"), value)
}

func (s *server) postChange(request *http.Request) (any, error) {
	id, address := raft.ServerID(request.FormValue("name")), raft.ServerAddress(request.FormValue("address"))
	return nil, s.change(request.PathValue("action"), id, address)
}

func (s *server) getStatus(*http.Request) (any, error) {
	members, learners := []raft.ServerID{}, []raft.ServerID{}
	for _, member := range s.members() {
		members = append(members, member.ID)
		if member.Suffrage != raft.Voter {
			learners = append(learners, member.ID)
		}
	}
	term := s.node.CurrentTerm()
	status := map[string]any{"term": term, "leader": nil, "members": members, "learners": learners}
	// The library does not give both in one step, and a leader must not be paired with another's term.
	if _, leader := s.node.LeaderWithID(); leader != "" && s.node.CurrentTerm() == term {
		status["leader"] = leader
	}
	status["snapshot"] = must(strconv.ParseUint(s.node.Stats()["last_snapshot_index"], 10, 64))
	status["applied"], status["checksum"] = s.machine.progress()
	return status, nil
}
