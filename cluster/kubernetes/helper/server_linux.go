package helper

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/packet"
	"coup/cluster/rpc"
)

// reachTimeout is how long a connection may take before its path counts as silent.
const reachTimeout = 700 * time.Millisecond

// A server implements the calls of a Client, which documents them.
type server struct {
	controlSocket, guardSocket string
	api                        string // the address of the API server's Service
	lease                      time.Duration
	container                  func(id string) container
	ownGuards                  sync.WaitGroup // those that run in this process

	mu                     sync.Mutex
	renewed                time.Time
	hold, terminating, end bool
	guards                 map[string]*remoteGuard // by container ID
	agent                  *podAgent               // nil if the server does not manage the network
	packets                http.Handler
}

// run serves until the lease expires, coup calls Quit, or the pod has shut down. It then undoes all faults.
func (s *server) run(ctx context.Context, network bool, terminating <-chan os.Signal) error {
	s.renewed, s.guards, s.packets = time.Now(), map[string]*remoteGuard{}, http.NotFoundHandler()
	if network {
		// The port is taken if another server runs in this pod, whose rules must then stay.
		witness, err := net.Listen("tcp", fmt.Sprint(":", WitnessPort))
		if err != nil {
			return fmt.Errorf("another run may be using this pod: %w", err)
		}
		defer witness.Close()
		go accept(witness, func(c net.Conn) { _ = c.Close() })
		if err := s.Reset(ctx); err != nil {
			return err
		}
	}
	guards, err := net.Listen("unixpacket", s.guardSocket)
	if err != nil {
		return err
	}
	defer guards.Close()
	go accept(guards, s.register)
	control, err := net.Listen("unix", s.controlSocket)
	if err != nil {
		return err
	}
	web := &http.Server{Handler: s.handler(), ReadHeaderTimeout: time.Minute}
	go func() { _ = web.Serve(control) }()

	for tick := time.Tick(50 * time.Millisecond); !s.over(); {
		select {
		case <-tick:
		case <-terminating:
			s.mu.Lock()
			s.terminating = true
			s.mu.Unlock()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = web.Shutdown(ctx) // lets the response to Quit leave
	defer s.ownGuards.Wait()
	return s.undo()
}

func accept(l net.Listener, serve func(net.Conn)) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go serve(c)
	}
}

func (s *server) handler() http.Handler {
	mux := http.NewServeMux()
	rpc.Serve(mux, s)
	mux.Handle(packetPath+"/", http.StripPrefix(packetPath, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		packets := s.packets
		s.mu.Unlock()
		packets.ServeHTTP(w, r)
	})))
	return mux
}

// over reports whether the server should exit. In a pod that is shutting down, it stays as long as the containers do,
// so that clients still reach them.
func (s *server) over() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.renewed) > s.lease {
		log.Print("the lease has expired")
		return true
	}
	if s.end || s.hold || !s.terminating {
		return s.end
	}
	for _, g := range s.guards {
		if g.alive() {
			return false
		}
	}
	return true
}

// undo ends all faults. It is idempotent.
func (s *server) undo() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.guards {
		g.dismiss()
	}
	if s.agent != nil {
		err = clearRules()
	}
	return err
}

func (s *server) register(c net.Conn) {
	g, err := receiveGuard(c.(*net.UnixConn))
	if err != nil {
		log.Print("a guard could not register: ", err)
		_ = c.Close()
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.guards[g.id] != nil { // a call was repeated
		g.dismiss()
		return
	}
	s.guards[g.id] = g
}

func (s *server) Status(_ context.Context, renew bool) (Status, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := Status{Protocol: Protocol, Idle: time.Since(s.renewed), Terminating: s.terminating, Alive: map[string]bool{}}
	for id, g := range s.guards {
		status.Alive[id] = g.alive()
	}
	if renew {
		s.renewed = time.Now()
	}
	return status, nil
}

func (s *server) Guard(ctx context.Context, id string) error {
	c := s.container(id)
	if _, err := c.first(); err != nil {
		return err
	}
	s.ownGuards.Go(func() { _ = guard(context.WithoutCancel(ctx), s.guardSocket, c) }) // a failure shows in Status
	return nil
}

func (s *server) Apply(_ context.Context, a Action, ids []string) ([]cluster.ProcessState, error) {
	states, failures := make([]cluster.ProcessState, len(ids)), make([]error, len(ids))
	var group sync.WaitGroup
	s.mu.Lock()
	for i, id := range ids {
		if g := s.guards[id]; g != nil {
			group.Go(func() { states[i], failures[i] = g.apply(a) })
		} else {
			failures[i] = fmt.Errorf("the container %.12s has no guard", id)
		}
	}
	s.mu.Unlock()
	group.Wait()
	return states, errors.Join(failures...)
}

func (s *server) Hold(_ context.Context, hold bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hold = hold
	return nil
}

func (s *server) SetRules(_ context.Context, r Rules) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.agent == nil || s.end:
		return errors.New("this helper does not manage the network")
	case s.agent.filter == nil:
		return s.agent.noFilter
	}
	return s.agent.filter.setRules(r)
}

func (s *server) Reset(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.agent != nil {
		_ = s.agent.Close() // the next one reports a port that is still taken
	}
	if err := clearRules(); err != nil {
		return err
	}
	agent, err := newPodAgent()
	if err == nil {
		s.agent, s.packets = agent, packet.Handler(agent)
	}
	return err
}

func (s *server) Reach(ctx context.Context, address string) (cluster.Passage, error) {
	if address == "" {
		address = s.api
	}
	c, err := (&net.Dialer{Timeout: reachTimeout}).DialContext(ctx, "tcp", address)
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return cluster.Silent, ctx.Err()
	}
	if err != nil {
		return cluster.Refused, ctx.Err()
	}
	return cluster.Carries, c.Close()
}

func (s *server) Quit(context.Context) error {
	err := s.undo()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end = true
	return err
}
