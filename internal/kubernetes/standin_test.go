package kubernetes

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/yamux"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/websocket"

	"coup/cluster"
	"coup/cluster/packet"
	"coup/cluster/relay"
	"coup/cluster/rpc"
	"coup/internal/kubernetes/helper"
	"coup/internal/kubernetes/kubeapi"
)

// A standIn plays the API server, the kubelet and the helpers of one namespace. The test plays the controller.
type standIn struct {
	mu       sync.Mutex
	optedIn  bool
	denied   string                // a resource
	offline  bool                  // exec fails
	refusals []kubeapi.StatusError // the responses to the next execs
	listed   func()                // called with the lock after the pods have been listed; may be nil
	pods     []*fakePod
	created  int
	version  int
	writes   []string // the changes that coup has made, in order
	streams  []io.Closer
	arrived  map[uint64]bool // probes
	endpoint string          // the UID of the pod behind the Service
}

type fakePod struct {
	kubeapi.Pod
	packet.Endpoint `json:"-"` // nil; only the methods below are called

	s          *standIn
	state      string // of its processes
	hold, quit bool
	cut        map[netip.Addr]bool
	rules      helper.Rules
}

func newStandIn(t *testing.T, names ...string) (*standIn, *Environment) {
	s := &standIn{optedIn: true, arrived: map[uint64]bool{}}
	for _, name := range names {
		s.create(name, "data-"+name)
	}
	server := httptest.NewServer(s.handler())
	t.Cleanup(server.Close)
	return s, &Environment{Pods: cluster.Pods{Context: "test", Namespace: "test", Labels: "app=store", HelperImage: "coup",
		Ptrace: true}, connect: func() *kubeapi.Client {
		return kubeapi.New(func(context.Context) (net.Conn, error) { return net.Dial("tcp", server.Listener.Addr().String()) })
	}}
}

// change calls do with the lock, and publishes the result.
func (s *standIn) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
	s.pods = slices.DeleteFunc(s.pods, func(p *fakePod) bool { return p.Terminating() && (p.quit || !p.hold) })
	s.version++
}

func (s *standIn) read(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *standIn) create(name, claim string) (p *fakePod) {
	s.change(func() {
		s.created++
		p = &fakePod{s: s, state: "running", cut: map[netip.Addr]bool{}}
		_ = json.Unmarshal(fmt.Appendf(nil, `{"metadata":{"name":%q,"namespace":"test","uid":"uid%d",
			"ownerReferences":[{"kind":"Cluster","controller":true}]},
			"spec":{"containers":[{"name":"db"}],"volumes":[{"persistentVolumeClaim":{"claimName":%q}}]},
			"status":{"phase":"Running","podIP":"192.0.2.%[2]d","podIPs":[{"ip":"192.0.2.%[2]d"}],
			"containerStatuses":[{"name":"db","containerID":"test://c%[2]d","state":{"running":{}}}]}}`,
			name, s.created, claim), &p.Pod)
		s.pods = append(s.pods, p)
	})
	return p
}

func (s *standIn) pod(name string) (found *fakePod) {
	s.read(func() {
		if i := slices.IndexFunc(s.pods, func(p *fakePod) bool { return p.Name == name }); i >= 0 {
			found = s.pods[i]
		}
	})
	return found
}

func (s *standIn) handler() http.Handler {
	const base = "/api/v1/namespaces/test"
	mux := http.NewServeMux()
	respond := func(pattern string, body func(r *http.Request) any) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if r.FormValue("watch") != "" { // it ends at the next change, after which the client lists again
				_ = await(r.Context(), func() (changed bool, _ error) {
					s.read(func() { changed = fmt.Sprint(s.version) != r.FormValue("resourceVersion") })
					return changed, nil
				})
				return
			}
			s.read(func() { _ = json.NewEncoder(w).Encode(body(r)) })
		})
	}
	list := func(items any) any {
		return kubeapi.Object{"metadata": kubeapi.Object{"resourceVersion": fmt.Sprint(s.version)}, "items": items}
	}
	respond("GET /version", func(*http.Request) any { return nil })
	respond("GET "+base+"/pods", func(*http.Request) any {
		text, _ := json.Marshal(list(s.pods))
		if s.listed != nil {
			s.listed()
		}
		return json.RawMessage(text)
	})
	respond("GET "+base+"/events", func(*http.Request) any { return list(nil) })
	respond("GET /apis/discovery.k8s.io/v1/namespaces/test/endpointslices", func(*http.Request) any {
		return list([]kubeapi.Object{{"endpoints": []kubeapi.Object{{"targetRef": kubeapi.Object{"uid": s.endpoint}}}}})
	})
	respond("GET "+base, func(*http.Request) any {
		labels := map[bool]kubeapi.Object{true: {OptInLabel: OptInValue}}[s.optedIn]
		return kubeapi.Object{"metadata": kubeapi.Object{"labels": labels}}
	})
	respond("POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews", func(r *http.Request) any {
		var review struct {
			Spec struct{ ResourceAttributes struct{ Resource string } }
		}
		_ = json.NewDecoder(r.Body).Decode(&review)
		return kubeapi.Object{"status": kubeapi.Object{"allowed": review.Spec.ResourceAttributes.Resource != s.denied}}
	})
	ofPod := func(pattern string, serve func(*fakePod, http.ResponseWriter, *http.Request)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if p := s.pod(r.PathValue("pod")); p != nil {
				serve(p, w, r)
			} else {
				http.NotFound(w, r)
			}
		})
	}
	ofPod("GET "+base+"/pods/{pod}", func(p *fakePod, w http.ResponseWriter, _ *http.Request) {
		s.read(func() { _ = json.NewEncoder(w).Encode(p) })
	})
	ofPod("GET "+base+"/pods/{pod}/log", func(p *fakePod, w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "2026-01-01T00:00:00.5Z started in %s\n", p.UID)
	})
	ofPod("GET "+base+"/pods/{pod}/exec", (*fakePod).exec)
	ofPod("DELETE "+base+"/pods/{pod}", func(p *fakePod, _ http.ResponseWriter, r *http.Request) {
		var options struct{ GracePeriodSeconds int }
		_ = json.NewDecoder(r.Body).Decode(&options)
		p.write("delete", func() { p.DeletionTimestamp, p.DeletionGracePeriodSeconds = "now", options.GracePeriodSeconds })
	})
	ofPod("PATCH "+base+"/pods/{pod}/ephemeralcontainers", func(p *fakePod, _ http.ResponseWriter, r *http.Request) {
		var patch kubeapi.Pod
		if json.NewDecoder(r.Body).Decode(&patch) != nil || r.FormValue("dryRun") != "" {
			return
		}
		p.write("equip", func() {
			p.quit = false
			for _, c := range patch.Spec.EphemeralContainers {
				p.Status.EphemeralContainerStatuses = append(p.Status.EphemeralContainerStatuses,
					kubeapi.ContainerStatus{Name: c.Name, State: kubeapi.ContainerState{Running: &struct{}{}}})
			}
		})
	})
	return mux
}

func (p *fakePod) write(what string, do func()) {
	p.s.change(func() {
		p.s.writes = append(p.s.writes, what+" "+p.Name)
		do()
	})
}

// execStream is the far end of an exec stream.
type execStream struct {
	Conn   *websocket.Conn
	unread []byte
}

func (s *execStream) Read(b []byte) (int, error) {
	for len(s.unread) == 0 {
		if err := websocket.Message.Receive(s.Conn, &s.unread); err != nil {
			return 0, err
		}
		s.unread = s.unread[1:]
	}
	n := copy(b, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

func (s *execStream) Close() error { return s.Conn.Close() }

func (s *execStream) Write(b []byte) (int, error) {
	return len(b), websocket.Message.Send(s.Conn, append([]byte{1}, b...))
}

// exec serves a relay. Every port other than the control port responds with the pod's name.
func (p *fakePod) exec(w http.ResponseWriter, r *http.Request) {
	var refusal kubeapi.StatusError
	p.s.read(func() {
		if p.s.offline {
			refusal = kubeapi.StatusError{Code: http.StatusBadGateway, Message: "the kubelet does not respond"}
		} else if len(p.s.refusals) > 0 {
			refusal, p.s.refusals = p.s.refusals[0], p.s.refusals[1:]
		}
	})
	if refusal.Code != 0 {
		http.Error(w, refusal.Message, refusal.Code)
		return
	}
	control := http.NewServeMux()
	rpc.Serve(control, fakeHelper{p})
	control.Handle("/packet/", http.StripPrefix("/packet", packet.Handler(p)))
	websocket.Server{Handler: func(ws *websocket.Conn) {
		config := yamux.DefaultConfig()
		config.LogOutput = io.Discard
		session, _ := yamux.Server(&execStream{Conn: ws}, config)
		p.s.read(func() { p.s.streams = append(p.s.streams, session) })
		_ = http.Serve(controlListener{session, p.Name}, control)
	}}.ServeHTTP(w, r)
}

type controlListener struct {
	net.Listener
	name string
}

func (l controlListener) Accept() (net.Conn, error) {
	for {
		var port uint16
		stream, err := l.Listener.Accept()
		if err != nil || binary.Read(stream, binary.BigEndian, &port) != nil || port == relay.Control {
			return stream, err
		}
		_, _ = io.WriteString(stream, l.name)
		_ = stream.Close()
	}
}

type fakeHelper struct{ p *fakePod }

func (h fakeHelper) Status(context.Context, bool) (s helper.Status, _ error) {
	h.p.s.read(func() {
		s = helper.Status{Protocol: helper.Protocol, Terminating: h.p.Terminating(), Idle: time.Hour,
			Alive: map[string]bool{containerIDs(h.p.Pod)[0]: h.p.state != "dead"}}
	})
	return s, nil
}

func (h fakeHelper) Apply(_ context.Context, a helper.Action, _ []string) (states []cluster.ProcessState, _ error) {
	if state := map[helper.Action]string{helper.Pause: "paused", helper.Doom: "paused", helper.Resume: "running",
		helper.Kill: "dead"}[a]; state != "" {
		h.p.write(string(a), func() { h.p.state = state })
	}
	h.p.s.read(func() { states = []cluster.ProcessState{{State: h.p.state}} })
	return states, nil
}

func (h fakeHelper) Hold(_ context.Context, hold bool) error {
	h.p.write("hold", func() { h.p.hold = hold })
	return nil
}

func (h fakeHelper) SetRules(_ context.Context, r helper.Rules) error {
	h.p.s.read(func() { h.p.rules = r })
	return nil
}

func (h fakeHelper) Reset(context.Context) error {
	h.p.s.read(func() { clear(h.p.cut) })
	return nil
}

func (h fakeHelper) Quit(context.Context) error {
	h.p.write("quit", func() {
		h.p.quit = true
		for i := range h.p.Status.EphemeralContainerStatuses {
			h.p.Status.EphemeralContainerStatuses[i].State = kubeapi.ContainerState{Terminated: &kubeapi.Termination{}}
		}
	})
	return nil
}

func (p *fakePod) Interfaces(context.Context) (map[string][]netip.Prefix, error) { return nil, nil }

func (p *fakePod) Disturb(_ context.Context, peers []packet.Peer, _ cluster.Degradation) error {
	p.s.read(func() {
		for _, peer := range peers {
			p.cut[peer[0]] = true
		}
	})
	return nil
}

func (p *fakePod) Calm(_ context.Context, peers []packet.Peer, _ cluster.Disturbance) error {
	p.s.read(func() {
		for _, peer := range peers {
			delete(p.cut, peer[0])
		}
	})
	return nil
}

func (p *fakePod) Send(_ context.Context, to netip.Addr, nonces []uint64) error {
	p.s.read(func() {
		for _, receiver := range p.s.pods {
			for _, nonce := range nonces {
				if receiver.Status.PodIP == to.String() && !receiver.cut[netip.MustParseAddr(p.Status.PodIP)] {
					p.s.arrived[nonce] = true
				}
			}
		}
	})
	return nil
}

func (p *fakePod) Received(_ context.Context, nonces []uint64, _ time.Duration) (a packet.Arrived, _ error) {
	p.s.read(func() {
		a.Count = len(slices.DeleteFunc(nonces, func(nonce uint64) bool { return !p.s.arrived[nonce] }))
	})
	return a, nil
}

// rulesText describes the pod's packet rules.
func (p *fakePod) rulesText() (text string) {
	p.s.read(func() {
		text = fmt.Sprint("cut ", slices.SortedFunc(maps.Keys(p.cut), netip.Addr.Compare), " muted ", p.rules.Muted)
	})
	return text
}

type software struct{ cluster.Software }

func (software) Traits() cluster.Traits { return cluster.Traits{} }

// start attaches to the stand-in's pods, and returns the run's directory as well.
func start(t *testing.T, s *standIn, e *Environment) (exposed, string) {
	dir := t.TempDir()
	c, err := e.Start(t.Context(), cluster.Options{Nodes: len(s.pods), Software: software{}, Dir: dir})
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		require.NoError(t, c.Close(ctx))
	})
	return c.(exposed), dir
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, time.Minute, 10*time.Millisecond)
}
