package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"log"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"coup/raftnode/access"
	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/bus"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
)

// Options configures a Server.
type Options struct {
	ID      raft.NodeID
	Loop    *Loop
	Metrics *Metrics // the metrics that were passed to NewLoop
	// ClientURL returns the address of a node's API, as http://HOST:PORT, or an empty string if it is not known. It
	// must not block.
	ClientURL func(raft.NodeID) string
	BusStats  func() bus.Stats  // nil for none
	BusPeers  func() []bus.Peer // nil for none
	Logger    *slog.Logger      // nil for none
	Version   string
	// PID is reported in the status, so that observers can detect a restart.
	PID int
	// Standing returns the node's membership phase, given the active configuration, its index and the commit index in
	// s. If it is nil, the phase is unknown. It must not block.
	//
	// begun is false until the loop has a replica. Until then, s is the zero Status and the server serves only status
	// and metrics requests. If the phase is empty, it does not serve the status either, because a node that has not
	// read its disk does not know its term.
	Standing func(s replica.Status) (standing api.Standing, begun bool)
	// Disk returns the free space on the node's disk. It may be nil.
	Disk func() store.Usage
	// StoreBytes returns the size of the node's store in bytes. It may be nil.
	StoreBytes func() uint64
	// CheckAddress validates a member's address in a membership change. If it is nil, any address is accepted.
	CheckAddress func(string) error
	// ClientTLS, if not nil, enables TLS for HTTP and gRPC clients. Requests without TLS are then rejected, except for
	// the health checks, metrics, status and configuration.
	ClientTLS *tls.Config
	// Secure requires TLS for everything except the health checks.
	Secure bool
	// Access determines each client's permissions from its token or certificate, and requires ClientTLS. If it is nil,
	// every client has full access.
	Access *access.File
	// Named reports whether a request without TLS may have the given Host header. Other hosts are rejected as DNS
	// rebinding attempts. If Named is nil, all hosts are accepted.
	Named func(host string) bool
	// LastBackup returns the Unix time, in seconds, at which the node last served a complete backup, or 0. BackedUp is
	// called after each complete backup. Both may be nil.
	LastBackup func() int64
	BackedUp   func()
	// Certificates returns the expiry times of the node's certificates, keyed by purpose. It may be nil.
	Certificates func() map[string]time.Time
	// MaxSessions is the limit on open sessions, for the metrics and the per-client quota; see replica.Config.
	MaxSessions uint64
	// MaxConnections limits client connections. At the limit, a new connection evicts an idle one. Zero means 8192.
	MaxConnections int
	// Faults serves the paths below /faults, even if the loop hangs. It is nil unless the node is under test, and the
	// paths then do not exist.
	Faults http.Handler
	// RequestTimeout is how long a request may wait. Zero means 4 s.
	RequestTimeout time.Duration
	// SlowRequest is the duration after which a request counts as slow and is logged with its timeline. Zero means 1 s.
	SlowRequest time.Duration
	// MaxRequests limits the requests in flight, including those whose body is still being read. Further requests are
	// rejected immediately. Zero means 8192.
	MaxRequests int
	// MaxKeyBytes and MaxBodyBytes limit the size of a key and of a request body. Zero means 512 bytes and 1 MiB.
	MaxKeyBytes  int
	MaxBodyBytes int64
	// MaxClientBytes limits the memory for all clients together: requests being read or in flight, and responses
	// waiting to be sent. Requests beyond the limit are rejected. Zero means 32 MiB.
	MaxClientBytes int64
}

// statusTimeout is how long the loop may take to return its status.
const statusTimeout = time.Second

// A Server serves a node's HTTP and gRPC APIs on one port.
type Server struct {
	o     Options
	loop  *Loop
	begun time.Time
	http  *http.Server
	grpc  *grpc.Server

	reporter reporter

	budget      budget
	clients     clients // the client of each session
	connections *connections
	underWay    atomic.Int64  // number of requests in flight
	callers     callers       // requests in flight, per client
	exchanges   atomic.Int64  // number of open streams
	open        sync.Map      // the exchanges that still read requests
	relieving   atomic.Bool   // relieve is running
	draining    chan struct{} // closed when the server stops accepting requests
	drain       sync.Once
}

// New returns a server that is not listening yet.
func New(o Options) *Server {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.ClientURL == nil {
		o.ClientURL = func(raft.NodeID) string { return "" }
	}
	if o.Standing == nil {
		o.Standing = func(replica.Status) (api.Standing, bool) { return api.Standing{}, true }
	}
	if o.CheckAddress == nil {
		o.CheckAddress = func(string) error { return nil }
	}
	o.RequestTimeout = cmp.Or(o.RequestTimeout, 4*time.Second)
	o.SlowRequest = cmp.Or(o.SlowRequest, time.Second)
	o.MaxRequests = cmp.Or(o.MaxRequests, 8192)
	o.MaxConnections = cmp.Or(o.MaxConnections, 8192)
	o.MaxKeyBytes = cmp.Or(o.MaxKeyBytes, defaultKeyBytes)
	o.MaxBodyBytes = cmp.Or(o.MaxBodyBytes, 1<<20)
	o.MaxClientBytes = cmp.Or(o.MaxClientBytes, 32<<20)
	s := &Server{
		o: o, loop: o.Loop, begun: time.Now(), draining: make(chan struct{}),
		reporter: reporter{log: o.Logger, slow: o.SlowRequest},
	}
	s.budget.most = o.MaxClientBytes
	s.connections = newConnections(o.MaxConnections, o.RequestTimeout+time.Second)
	o.Metrics.registry.MustRegister(collector{s})
	s.http = &http.Server{
		Handler:           s.withFaults(s.watched(s.guarded(s.bounded(s.whileBeginning(s.routed()))))),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      o.RequestTimeout + 10*time.Second,
		IdleTimeout:       2 * time.Minute, // longer than the client's idle timeout
		MaxHeaderBytes:    16 << 10,
		ConnState:         noteState,
		ConnContext:       markSpare,
		ErrorLog:          log.New(slogWriter{o.Logger}, "", 0),
	}
	s.grpc = s.streams()
	return s
}

// streamWindow is the flow control window of a stream, in bytes.
const streamWindow = 256 << 10

// streams returns the gRPC server for clients.
func (s *Server) streams() *grpc.Server {
	g := grpc.NewServer(
		grpc.Creds(tied{insecure.NewCredentials()}),
		grpc.ForceServerCodecV2(codec{}),
		grpc.MaxRecvMsgSize(apipb.MaxRequests),
		grpc.MaxSendMsgSize(apipb.MaxAnswers),
		grpc.MaxConcurrentStreams(16),
		grpc.ReadBufferSize(8<<10),
		grpc.InitialWindowSize(streamWindow),
		grpc.InitialConnWindowSize(streamWindow),
		grpc.ConnectionTimeout(sniffTimeout),
		grpc.MaxHeaderListSize(16<<10),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: 2 * time.Minute, Time: time.Minute}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second}),
	)
	served := apipb.Exchange
	served.Handler = func(_ any, stream grpc.ServerStream) error { return s.exchange(stream) }
	g.RegisterService(&grpc.ServiceDesc{ServiceName: apipb.Service, Streams: []grpc.StreamDesc{served}}, nil)
	return g
}

func (s *Server) routed() http.Handler {
	mux := http.NewServeMux()
	for _, r := range s.routes() {
		if key, last := strings.CutSuffix(r.pattern, "/{key}"); last {
			r.pattern = key + "/{key...}" // a key may contain slashes
		}
		mux.HandleFunc(r.pattern, s.answering(r.handler))
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { s.refuse(w, noRoute(r)) })
	return s.clean(mux)
}

// clean rejects paths that the mux would redirect to a cleaned path, which would name a different key.
func (s *Server) clean(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := strings.TrimSuffix(strings.TrimPrefix(r.URL.EscapedPath(), "/"), "/")
		for part := range strings.SplitSeq(path, "/") {
			if path != "" && (part == "" || part == "." || part == "..") {
				s.refuse(w, refused(api.BadRequest,
					"the path has an empty or dot-only segment: in a key, encode a slash as %%2F and a dot as %%2E"))
				return
			}
		}
		h.ServeHTTP(w, r)
	})
}

// withFaults routes /faults ahead of all other middleware, if the node has failpoints.
func (s *Server) withFaults(h http.Handler) http.Handler {
	if s.o.Faults == nil {
		return h
	}
	mux := http.NewServeMux()
	mux.Handle("/faults", s.o.Faults)
	mux.Handle("/faults/", s.o.Faults)
	mux.Handle("/", h)
	return mux
}

// bounded rejects data requests beyond the concurrency limits before reading their bodies. Admin requests always pass.
func (s *Server) bounded(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data := slices.ContainsFunc([]string{"/kv", "/txn", "/watch", "/lists/", "/sessions"},
			func(p string) bool { return strings.HasPrefix(r.URL.Path, p) })
		if isSpare(r.Context()) {
			w.Header().Set("Connection", "close")
			if data {
				s.refuse(w, refused(api.Overloaded, "%d connections are in use", s.o.MaxConnections))
				return
			}
		}
		from := s.callers.join(clientOf(credentialsOf(r), r.RemoteAddr))
		defer s.callers.part(from)
		defer s.end(from)
		if refusal := s.begin(from); refusal != nil && data {
			w.Header().Set("Connection", "close")
			s.refuse(w, refusal)
			return
		}
		share := &share{budget: &s.budget}
		defer share.end()
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), shareKey{}, share)))
	})
}

// whileBeginning serves only the status, the metrics and the kang snapshot until the loop has a replica.
func (s *Server) whileBeginning(begun http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		standing, takesPart := s.o.Standing(replica.Status{})
		switch {
		case takesPart || r.URL.Path == "/metrics" || r.URL.Path == "/kang/snapshot":
			begun.ServeHTTP(w, r)
		case r.Method == http.MethodGet && r.URL.Path == "/raft/status" && standing.Phase != "":
			reply(w, http.StatusOK, s.unbegun(standing))
		default:
			s.refuse(w, notBegun(standing))
		}
	})
}

func notBegun(standing api.Standing) *api.Error {
	return refused(api.NotReady, "the node is not participating in the cluster yet: %s", standing.Waiting)
}

// Handler returns the HTTP API's handler.
func (s *Server) Handler() http.Handler { return s.http.Handler }

// Serve serves requests on l until Shutdown is called, and then closes l.
func (s *Server) Serve(l net.Listener) error {
	both := newSplit(l, s.o.ClientTLS, s.connections)
	streams := make(chan error, 1)
	go func() { streams <- s.grpc.Serve(both.grpc) }()
	err := s.http.Serve(both.http)
	both.grpc.Close()
	<-streams
	select {
	case <-s.draining: // Shutdown was called
		return nil
	default:
		return err
	}
}

// Shutdown stops accepting requests, and waits for those in flight. When ctx is done, it closes their connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.drain.Do(func() { close(s.draining) })
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		s.grpc.GracefulStop()
	}()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close()
	}
	select {
	case <-drained:
	case <-ctx.Done():
		s.grpc.Stop()
		<-drained
	}
	return err
}

// slogWriter logs net/http's messages about broken connections at debug level.
type slogWriter struct{ log *slog.Logger }

func (w slogWriter) Write(line []byte) (int, error) {
	w.log.Debug(string(line))
	return len(line), nil
}
