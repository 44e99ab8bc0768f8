// Command boatkv is a minimal key-value store on lni/dragonboat. Reads use ReadIndex.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"io"
	"log"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	sm "github.com/lni/dragonboat/v4/statemachine"
)

const shard = 1

type request struct {
	Op, Key    string
	Old, Value int64
}

type store struct{ values map[string]int64 }

func (s *store) Update(e sm.Entry) (sm.Result, error) {
	var r request
	if err := json.Unmarshal(e.Cmd, &r); err != nil {
		return sm.Result{}, err
	}
	if v, ok := s.values[r.Key]; r.Op == "cas" && (!ok || v != r.Old) {
		return sm.Result{}, nil
	}
	s.values[r.Key] = r.Value
	return sm.Result{Value: 1}, nil
}

func (s *store) Lookup(key any) (any, error) {
	if v, ok := s.values[key.(string)]; ok {
		return v, nil
	}
	return nil, nil
}

func (s *store) SaveSnapshot(w io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	return json.NewEncoder(w).Encode(s.values)
}

func (s *store) RecoverFromSnapshot(r io.Reader, _ []sm.SnapshotFile, _ <-chan struct{}) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	s.values = map[string]int64{}
	return json.Unmarshal(data, &s.values)
}

func (s *store) Close() error { return nil }

func execute(host *dragonboat.NodeHost, body io.Reader) (any, error) {
	command, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	var r request
	if err := json.Unmarshal(command, &r); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if r.Op == "read" {
		return host.SyncRead(ctx, shard, r.Key)
	}
	result, err := host.SyncPropose(ctx, host.GetNoOPSession(shard), command)
	return result.Value == 1, err
}

func main() {
	id := flag.Uint64("id", 1, "position of this node in -peers, from 1")
	peers := flag.String("peers", "127.0.0.1:4200", "Raft addresses of all nodes, separated by commas")
	port := flag.String("port", "8080", "port for clients")
	data := flag.String("data", ".", "data directory")
	flag.Parse()
	members := map[uint64]string{}
	for i, peer := range strings.Split(*peers, ",") {
		members[uint64(i+1)] = peer
	}

	settings := config.NodeHostConfig{NodeHostDir: filepath.Join(*data, "db"), RTTMillisecond: 50,
		RaftAddress: members[*id], Expert: config.GetDefaultExpertConfig()}
	settings.Expert.LogDB = config.GetTinyMemLogDBConfig()
	settings.Expert.LogDB.Shards, settings.Expert.Engine.ExecShards = 1, 1
	host, err := dragonboat.NewNodeHost(settings)
	if err != nil {
		log.Fatal(err)
	}
	err = host.StartReplica(members, false, func(_, _ uint64) sm.IStateMachine { return &store{map[string]int64{}} },
		config.Config{ShardID: shard, ReplicaID: *id, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true,
			PreVote: true, SnapshotEntries: 500, CompactionOverhead: 50})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(":"+*port, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if value, err := execute(host, r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		} else {
			_ = json.NewEncoder(w).Encode(value) // the client has gone
		}
	})))
}
