package server

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/bus"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
)

// Metrics holds the metrics that GET /metrics returns.
type Metrics struct {
	registry *prometheus.Registry
	process  prometheus.Histogram
	save     prometheus.Histogram
	snapshot *prometheus.HistogramVec
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	series   [len(opNames)]opSeries // for gRPC requests, indexed by apipb.Op
}

// opSeries caches the time series of one operation.
type opSeries struct {
	ok      prometheus.Counter
	latency prometheus.Observer
}

// opNames holds the metric label of each apipb.Op.
var opNames = [...]string{
	apipb.Op_READ: "read", apipb.Op_WRITE: "write", apipb.Op_CAS: "cas", apipb.Op_DELETE: "delete",
	apipb.Op_OPEN_SESSION: "open_session", apipb.Op_CLOSE_SESSION: "close_session",
	apipb.Op_TRANSACT: "txn", apipb.Op_LIST_KEYS: "keys", apipb.Op_WATCH_KEYS: "watch",
	apipb.Op_TOUCH_SESSION: "touch_session",
}

// NewMetrics returns metrics in a new registry.
func NewMetrics() *Metrics {
	buckets := prometheus.ExponentialBuckets(50e-6, 2, 18) // 50 us to 6.5 s
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		process: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "raftnode_process_seconds", Help: "Duration of one round of the replica's processing.", Buckets: buckets}),
		save: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "raftnode_save_seconds", Help: "Time to make term, vote and entries durable.", Buckets: buckets}),
		snapshot: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "raftnode_snapshot_seconds", Help: "Duration of one step of taking or receiving a snapshot, or of compacting the log.",
			Buckets: buckets}, []string{"step"}),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "raftnode_requests_total", Help: "Key requests, by operation and outcome."}, []string{"op", "outcome"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "raftnode_request_seconds", Help: "Time to respond to a key request.", Buckets: buckets}, []string{"op"}),
	}
	m.registry.MustRegister(m.process, m.save, m.snapshot, m.requests, m.latency,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	for op, name := range opNames {
		if name != "" {
			m.series[op] = opSeries{m.requests.WithLabelValues(name, "ok"), m.latency.WithLabelValues(name)}
		}
	}
	return m
}

// answered records a completed gRPC request. refusal is nil if it succeeded.
func (m *Metrics) answered(op apipb.Op, took time.Duration, refusal *api.Error) {
	m.series[op].latency.Observe(took.Seconds())
	if refusal == nil {
		m.series[op].ok.Inc()
		return
	}
	m.requests.WithLabelValues(opNames[op], string(refusal.Type)).Inc()
}

// Store wraps s to measure the latency of its writes.
func (m *Metrics) Store(s store.Store) store.Store { return measuredStore{s, m} }

type measuredStore struct {
	store.Store
	metrics *Metrics
}

func (s measuredStore) Save(hs *raft.HardState, entries []raft.Entry) error {
	defer observe(s.metrics.save, time.Now())
	return s.Store.Save(hs, entries)
}

func (s measuredStore) TakeChunk(c raft.Chunk) error {
	defer observe(s.metrics.snapshot.WithLabelValues("take"), time.Now())
	return s.Store.TakeChunk(c)
}

func (s measuredStore) Publish(snapshot raft.Snapshot) error {
	defer observe(s.metrics.snapshot.WithLabelValues("publish"), time.Now())
	return s.Store.Publish(snapshot)
}

func (s measuredStore) Gather(g raft.ReceivedChunk) error {
	defer observe(s.metrics.snapshot.WithLabelValues("gather"), time.Now())
	return s.Store.Gather(g)
}

func (s measuredStore) Install(snapshot raft.Snapshot, hs *raft.HardState) error {
	defer observe(s.metrics.snapshot.WithLabelValues("install"), time.Now())
	return s.Store.Install(snapshot, hs)
}

func (s measuredStore) Compact(base raft.Base) error {
	defer observe(s.metrics.snapshot.WithLabelValues("compact"), time.Now())
	return s.Store.Compact(base)
}

func observe(o prometheus.Observer, begun time.Time) { o.Observe(time.Since(begun).Seconds()) }

// quantity is the set of types that a metric's value can have.
type quantity interface {
	~int | ~int64 | ~uint8 | ~uint64 | ~float64
}

// gauge emits a gauge. labels holds alternating names and values.
func gauge[N quantity](ch chan<- prometheus.Metric, name, help string, value N, labels ...string) {
	figure(ch, prometheus.GaugeValue, name, help, float64(value), labels)
}

// counter emits a counter.
func counter[N quantity](ch chan<- prometheus.Metric, name, help string, value N) {
	figure(ch, prometheus.CounterValue, name, help, float64(value), nil)
}

func figure(ch chan<- prometheus.Metric, kind prometheus.ValueType, name, help string, value float64, labels []string) {
	var names, values []string
	for pair := range slices.Chunk(labels, 2) {
		names, values = append(names, pair[0]), append(values, pair[1])
	}
	ch <- prometheus.MustNewConstMetric(prometheus.NewDesc("raftnode_"+name, help, names, nil), kind, value, values...)
}

// truth returns 1 for true and 0 for false.
func truth(is bool) int {
	if is {
		return 1
	}
	return 0
}

// collector queries the node's state on each scrape.
type collector struct{ server *Server }

// Describe sends no descriptors, because the set of metrics depends on the node's state.
func (c collector) Describe(chan<- *prometheus.Desc) {}

func (c collector) Collect(ch chan<- prometheus.Metric) {
	s := c.server
	requests, messages, dropped := s.loop.waiting()
	gauge(ch, "queued_requests", "Client requests queued for the event loop.", requests)
	gauge(ch, "queued_messages", "Peer messages queued for the event loop.", messages)
	gauge(ch, "queued_bytes", "Bytes of queued requests and messages.", s.loop.waitingBytes())
	counter(ch, "dropped_messages_total", "Peer messages dropped because the queue was full.", dropped)
	gauge(ch, "client_connections", "Clients' connections.", s.connections.open.Load())
	gauge(ch, "client_streams", "Open gRPC client streams.", s.exchanges.Load())
	gauge(ch, "client_requests", "Client requests in flight.", s.underWay.Load())
	gauge(ch, "client_bytes", "Bytes of memory in use for clients.", s.budget.taken.Load())
	gauge(ch, "client_list_watches", "Clients that wait for a list to change.", s.loop.watches.count())
	gauge(ch, "build_info", "Always 1; the label gives the node's version.", 1, "version", s.o.Version)
	if s.o.BusStats != nil {
		collectBus(ch, s.o.BusStats())
	}
	if s.o.StoreBytes != nil {
		gauge(ch, "store_bytes", "Size of the node's files in bytes.", s.o.StoreBytes())
	}
	if s.o.Disk != nil {
		disk := s.o.Disk()
		gauge(ch, "disk_free_bytes", "Free bytes on the node's disk.", disk.Free)
		gauge(ch, "disk_reserve_bytes", "Free bytes below which disk space counts as low.", disk.Reserve)
		gauge(ch, "disk_low", "1 if disk space is low, in which case a leader rejects writes.", truth(disk.Low()))
	}
	if s.o.Certificates != nil {
		for of, ends := range s.o.Certificates() {
			gauge(ch, "certificate_end_timestamp_seconds", "Expiry time of each of the node's certificates, by use.",
				ends.Unix(), "of", of)
		}
	}
	if s.o.LastBackup != nil {
		gauge(ch, "last_backup_timestamp_seconds", "Time of the last complete backup from this node; 0 if there was none.",
			s.o.LastBackup())
	}
	if most := s.o.MaxSessions; most > 0 {
		gauge(ch, "sessions_max", "Maximum number of open sessions.", most)
	}
	if _, begun := s.o.Standing(replica.Status{}); !begun {
		return // the loop is not running yet
	}
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	if st, err := s.loop.Status(ctx); err == nil {
		counter(ch, "leader_changes_total", "Leaders seen, counted once per term.", s.loop.leaders.Load())
		collectStatus(ch, st)
	}
}

func collectBus(ch chan<- prometheus.Metric, s bus.Stats) {
	counter(ch, "bus_sent_total", "Requests written to peers.", s.Sent)
	counter(ch, "bus_frames_total", "Writes of requests to peers.", s.FramesSent)
	counter(ch, "bus_received_total", "Requests from peers.", s.Received)
	counter(ch, "bus_answers_total", "Responses from peers.", s.Answers)
	counter(ch, "bus_timeouts_total", "Requests to peers that timed out.", s.TimedOut)
	counter(ch, "bus_failures_total", "Requests to peers that failed otherwise.", s.Failed)
	counter(ch, "bus_streams_total", "Streams opened to peers.", s.Streams)
	counter(ch, "bus_resets_total", "Streams to peers that were reset because nothing was received.", s.Resets)
	gauge(ch, "bus_pending_requests", "Requests to peers that are unanswered.", s.Pending)
	gauge(ch, "bus_pending_bytes", "Bytes of unanswered requests and unsent responses to peers.", s.PendingBytes)
	gauge(ch, "bus_connected_peers", "Peers to which a stream is open.", s.Connected)
}

func collectStatus(ch chan<- prometheus.Metric, s replica.Status) {
	gauge(ch, "term", "Current term.", s.Term)
	gauge(ch, "role", "0 follower, 1 pre-candidate, 2 candidate, 3 leader.", s.Role)
	gauge(ch, "leader_known", "1 when a leader is known.", truth(s.Leader != ""))
	gauge(ch, "commit_index", "Index of the last entry known to be committed.", s.Commit)
	gauge(ch, "applied_index", "Index of the last entry applied.", s.Applied)
	gauge(ch, "last_index", "Index of the last entry in the log.", s.LastIndex)
	gauge(ch, "sessions", "Open sessions.", s.Sessions)
	gauge(ch, "session_bytes", "Bytes used by open sessions.", s.SessionBytes)
	gauge(ch, "session_bytes_max", "Limit on session bytes; requests that would exceed it are rejected.", fsm.CrowdBytes)
	gauge(ch, "searches", "Key listings and watches in progress.", s.Searches)
	gauge(ch, "keys", "Keys in the latest snapshot that this process has taken; 0 before the first one.", s.Keys)
	for part, list := range map[string][]raft.NodeID{
		"voter": s.Configuration.Voters, "learner": s.Configuration.Learners, "read-only": s.Configuration.ReadOnly,
	} {
		gauge(ch, "members", "Members by role, in this node's configuration.", len(list), "part", part)
	}
	if s.Role == raft.Leader {
		gauge(ch, "survives_failures", "Number of additional voters that can fail before reads and writes stop, as seen by the leader.",
			max(0, s.Configuration.Quorum().Spare(answering(s, 0))))
	}
	for id, p := range s.Progress {
		gauge(ch, "peer_up", "1 if the peer has responded to the leader within an election timeout, otherwise 0.",
			truth(p.RecentActive), "peer", string(id))
		gauge(ch, "peer_lag", "Entries that the peer lacks, as seen by the leader.", s.LastIndex-min(p.Match, s.LastIndex),
			"peer", string(id))
	}
}
