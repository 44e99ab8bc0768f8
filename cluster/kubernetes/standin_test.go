package kubernetes

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/yamux"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/packet"
	"coup/cluster/relay"
	"coup/cluster/rpc"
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

	services     map[string][]string // the addresses behind further Services, by their own
	policy       string              // the Pod Security level; empty means privileged
	noUDP        bool                // a network policy drops probes
	closed       string              // and connections to this address and port
	denial       kubeapi.StatusError // the response to deletions and evictions, unless it is zero
	deniedInVain bool                // they take effect nevertheless
	removals     int                 // such requests
}

type fakePod struct {
	kubeapi.Pod
	packet.Endpoint `json:"-"` // nil; only the methods below are called

	s          *standIn
	state      string // of its processes
	hold, quit bool
	cut        map[netip.Addr]bool
	rules      helper.Rules
	foreign    bool // its machine has another architecture
	noFilter   bool // its kernel cannot filter packets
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
		dial := func(context.Context) (net.Conn, error) { return net.Dial("tcp", server.Listener.Addr().String()) }
		return kubeapi.New(dial, s.exec)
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
		all := []kubeapi.Object{{"endpoints": []kubeapi.Object{{"targetRef": kubeapi.Object{"uid": s.endpoint}}}}}
		for name, addresses := range s.services {
			for _, a := range addresses {
				all = append(all, kubeapi.Object{"metadata": kubeapi.Object{"labels": kubeapi.Object{serviceNameLabel: name}},
					"endpoints": []kubeapi.Endpoint{{Addresses: []string{a}}}})
			}
		}
		return list(all)
	})
	respond("GET "+base+"/services", func(*http.Request) any {
		var all []kubeapi.Object
		for ip := range s.services {
			all = append(all, kubeapi.Object{"metadata": kubeapi.Object{"name": ip},
				"spec": kubeapi.Object{"clusterIPs": []string{ip}}})
		}
		return list(all)
	})
	respond("GET "+slicesPath("default")+"/kubernetes", func(*http.Request) any {
		return json.RawMessage(`{"ports":[{"port":6443}],"endpoints":[{"addresses":["203.0.113.1"]}]}`)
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
	ofPod("DELETE "+base+"/pods/{pod}", (*fakePod).remove)
	ofPod("POST "+base+"/pods/{pod}/eviction", (*fakePod).remove)
	ofPod("PATCH "+base+"/pods/{pod}/ephemeralcontainers", func(p *fakePod, w http.ResponseWriter, r *http.Request) {
		var patch kubeapi.Pod
		body, _ := io.ReadAll(r.Body)
		if !admits(s.policy, body) {
			http.Error(w, `{"message":"it violates PodSecurity"}`, http.StatusForbidden)
			return
		}
		if json.Unmarshal(body, &patch) != nil || r.FormValue("dryRun") != "" {
			return
		}
		state := kubeapi.ContainerState{Running: &struct{}{}}
		if p.foreign {
			state = kubeapi.ContainerState{Terminated: &kubeapi.Termination{ExitCode: 255, Message: "exec format error"}}
		}
		p.write("equip", func() {
			p.quit = false
			for _, c := range patch.Spec.EphemeralContainers {
				p.Status.EphemeralContainerStatuses = append(p.Status.EphemeralContainerStatuses,
					kubeapi.ContainerStatus{Name: c.Name, State: state})
			}
		})
	})
	return mux
}

// admits applies the rules of a Pod Security level to a patch that adds ephemeral containers.
func admits(level string, patch []byte) bool {
	var pod struct {
		Spec struct {
			EphemeralContainers []struct {
				SecurityContext struct {
					RunAsUser                int
					RunAsNonRoot             bool
					AllowPrivilegeEscalation *bool
					SeccompProfile           struct{ Type string }
					Capabilities             struct{ Add, Drop []string }
				}
			}
		}
	}
	_ = json.Unmarshal(patch, &pod)
	for _, container := range pod.Spec.EphemeralContainers {
		c := container.SecurityContext
		baseline := !slices.ContainsFunc(c.Capabilities.Add, func(name string) bool { return name != "KILL" })
		restricted := len(c.Capabilities.Add) == 0 && slices.Contains(c.Capabilities.Drop, "ALL") && c.RunAsNonRoot &&
			c.RunAsUser != 0 && c.AllowPrivilegeEscalation != nil && !*c.AllowPrivilegeEscalation &&
			c.SeccompProfile.Type == "RuntimeDefault"
		if level == "baseline" && !baseline || level == "restricted" && !restricted {
			return false
		}
	}
	return true
}

func (p *fakePod) remove(w http.ResponseWriter, r *http.Request) {
	var options struct{ GracePeriodSeconds int }
	_ = json.NewDecoder(r.Body).Decode(&options)
	p.s.read(func() { p.s.removals++ })
	if p.s.denial.Code == 0 || p.s.deniedInVain {
		p.write("delete", func() { p.DeletionTimestamp, p.DeletionGracePeriodSeconds = "now", options.GracePeriodSeconds })
	}
	if p.s.denial.Code != 0 {
		http.Error(w, fmt.Sprintf(`{"message":%q}`, p.s.denial.Message), p.s.denial.Code)
	}
}

func (p *fakePod) write(what string, do func()) {
	p.s.change(func() {
		p.s.writes = append(p.s.writes, what+" "+p.Name)
		do()
	})
}

// A refusedStream reports its error only when it is used, as kubectl exec does.
type refusedStream struct{ err error }

func (s refusedStream) Read([]byte) (int, error)  { return 0, s.err }
func (s refusedStream) Write([]byte) (int, error) { return 0, s.err }
func (s refusedStream) Close() error              { return nil }

// exec serves a relay. Every port other than the control port responds with the pod's name.
func (s *standIn) exec(pod kubeapi.Pod, _ string, _ []string, _ bool) (io.ReadWriteCloser, error) {
	p := s.pod(pod.Name)
	var refusal kubeapi.StatusError
	s.read(func() {
		switch {
		case p == nil:
			refusal = kubeapi.StatusError{Code: http.StatusNotFound, Message: fmt.Sprintf("pods %q not found", pod.Name)}
		case s.offline:
			refusal = kubeapi.StatusError{Code: http.StatusBadGateway, Message: "the kubelet does not respond"}
		case len(s.refusals) > 0:
			refusal, s.refusals = s.refusals[0], s.refusals[1:]
		}
	})
	if refusal.Code != 0 {
		return refusedStream{&refusal}, nil
	}
	control := http.NewServeMux()
	rpc.Serve(control, fakeHelper{p})
	control.Handle("/packet/", http.StripPrefix("/packet", packet.Handler(p)))
	near, far := net.Pipe()
	config := yamux.DefaultConfig()
	config.LogOutput = io.Discard
	session, err := yamux.Server(far, config)
	if err != nil {
		return nil, err
	}
	s.read(func() { s.streams = append(s.streams, session) })
	go func() { _ = http.Serve(controlListener{session, pod.Name}, control) }()
	return near, nil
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

func (h fakeHelper) Guard(context.Context, string) error { return nil }

func (h fakeHelper) Reach(_ context.Context, address string) (result cluster.Passage, _ error) {
	h.p.s.read(func() {
		isBlocked := func(p *fakePod) bool {
			return p.rules.Blocked && (p == h.p || strings.HasPrefix(address, p.Status.PodIP+":"))
		}
		result = cluster.Carries
		if address != "" && address == h.p.s.closed || slices.ContainsFunc(h.p.s.pods, isBlocked) {
			result = cluster.Silent
		}
	})
	return result, nil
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

func (p *fakePod) Features(context.Context) ([]cluster.Capability, error) {
	err := map[bool]error{true: errors.New("there is none")}[p.noFilter]
	return []cluster.Capability{cluster.NewCapability(helper.FilterFeature, true, "", "another kernel", err)}, nil
}

func (p *fakePod) Interfaces(context.Context) (map[string][]netip.Prefix, error) {
	linkLocal := "fe80::" + strings.TrimPrefix(p.UID, "uid") + "/64"
	return map[string][]netip.Prefix{"2": {netip.MustParsePrefix(linkLocal)}}, nil
}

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
			from := netip.MustParseAddr(p.Status.PodIP)
			dropped := p.s.noUDP || receiver.cut[from] ||
				receiver.rules.Blocked && !slices.Contains(receiver.rules.Peers, from)
			for _, nonce := range nonces {
				if receiver.Status.PodIP == to.String() && !dropped {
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
