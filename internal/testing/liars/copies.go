package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// A journal is a follower's copy of the first node's log.
type journal struct {
	mu   sync.Mutex
	path string
	log  []entry
	keep func(entry) error
}

// A part is a suffix of a log that starts at index From.
type part struct {
	From int     `json:"from"`
	Log  []entry `json:"log"`
}

// ServeHTTP responds to a GET with the whole log. For a POST it stores the given entries, and responds with the length
// of the log.
func (j *journal) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if r.Method == http.MethodGet {
		_ = json.NewEncoder(w).Encode(part{0, j.log})
		return
	}
	var p part
	err := json.NewDecoder(r.Body).Decode(&p)
	if err == nil && p.From <= len(j.log) {
		err = j.storePart(p)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_ = json.NewEncoder(w).Encode(part{From: len(j.log)})
}

func (j *journal) storePart(p part) (err error) {
	if p.From < len(j.log) {
		j.log = append(j.log[:p.From:p.From], p.Log...)
		j.keep, err = begin(j.path, j.log, true)
		return err
	}
	for _, e := range p.Log {
		if err := j.keep(e); err != nil {
			return err
		}
		j.log = append(j.log, e)
	}
	return nil
}

// copied returns a function that replicates an entry to all other nodes. It blocks until every node has it, even if one
// is down.
func copied(others []string, log []entry) func(entry) {
	has := make([]int, len(others)) // unknown at first, so each node gets the whole log
	return func(e entry) {
		log = append(log, e)
		for i, other := range others {
			for has[i] < len(log) {
				now, err := exchangeLog(http.MethodPost, other, part{has[i], log[has[i]:]})
				if has[i] = now.From; err != nil {
					time.Sleep(retry)
				}
			}
		}
	}
}

const retry = 20 * time.Millisecond

// latest returns the log of the first other node that responds, or log if that one is longer.
func latest(log []entry, others []string) []entry {
	for {
		for _, other := range others {
			if its, err := exchangeLog(http.MethodGet, other, part{}); err == nil && len(its.Log) >= len(log) {
				return its.Log
			} else if err == nil {
				return log
			}
		}
		time.Sleep(retry)
	}
}

// exchangeLog fetches another node's log with a GET, or sends it a part with a POST.
func exchangeLog(method, node string, p part) (answer part, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	body, err := json.Marshal(p)
	if err != nil {
		return answer, err
	}
	request, err := http.NewRequestWithContext(ctx, method, node+"/log", bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	response, err := asker.Do(request)
	if err != nil {
		return answer, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return answer, fmt.Errorf("%s: %s", node, response.Status)
	}
	return answer, json.NewDecoder(response.Body).Decode(&answer)
}
