package endpoints

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os/exec"

	"coup/cluster"
	"coup/history"
	"coup/workload"
)

// Capabilities tries what a run needs. It creates a namespace and removes it, but runs none of the user's commands.
func (e *Environment) Capabilities(ctx context.Context) (all []cluster.Capability) {
	s, err := e.ownSystem()
	if err != nil {
		return []cluster.Capability{cluster.NewCapability("settings", false, "", "correct the flags or the files", err)}
	}
	add := func(name string, optional bool, detail, remedy string, err error) {
		all = append(all, cluster.NewCapability(name, optional, detail, remedy, s.secrets.Error(err)))
	}
	random := make([]byte, 6)
	_, _ = rand.Read(random) // it never fails
	namespace := fmt.Sprintf("coup_%x", random)
	for _, t := range s.targets {
		detail, err := s.reach(ctx, t, namespace)
		if err != nil {
			err = fmt.Errorf("%s: %w", t.URL, err)
		}
		add(t.node, false, t.URL+": "+detail, "check the URL, the network, sslmode and $"+PasswordVariable, err)
	}
	if s.protocol != nil && cluster.RequireCapabilities(all) == nil {
		created, err := s.createNamespace(ctx, namespace)
		if err == nil {
			err = s.tryOperations(ctx, namespace)
		}
		if created {
			err = errors.Join(err, s.removeOwnNamespace(context.WithoutCancel(ctx), namespace))
		}
		add("namespace", false, "no setting forbids one, every endpoint sees it, and coup can use and remove it",
			"name the servers of one system, with the settings and the rights that docs/guides/endpoints.md lists", err)
	} else if !s.canRemove() {
		add("clean-up", true, "", "add it, or remove the keys of each run yourself",
			errors.New("the client program does not declare it"))
	}
	if commands := s.Commands(); len(commands) > 0 {
		var missing error
		for _, words := range commands {
			if _, err := exec.LookPath(words[0]); err != nil {
				missing = err
			}
		}
		add("commands", false, "their programs exist; none was run", "install the program, or make it executable", missing)
	}
	return all
}

// tryOperations writes and reads a key at the primary. A user may lack the right to a command that only those need.
func (s *System) tryOperations(ctx context.Context, namespace string) error {
	primary, err := s.findPrimary(ctx, namespace)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, replicationTimeout)
	defer cancel()
	return s.protocol.with(ctx, primary, namespace, func(c session) error {
		if has, err := c.exists(ctx); !has {
			return cmp.Or(err, errNoData)
		}
		for _, f := range []history.F{history.Write, history.Read} {
			op := workload.Op{F: f, Key: namespace + "-doctor", Value: history.Int(1)}
			if _, err := c.do(ctx, load{}, op); err != nil {
				return fmt.Errorf("%s: %s: %w", primary.URL, f, err)
			}
		}
		return nil
	})
}

// reach connects to a target, and describes what it found.
func (s *System) reach(ctx context.Context, t *target, namespace string) (string, error) {
	if err := t.refresh(ctx); err != nil {
		return "", err
	}
	if s.protocol == nil {
		c, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", t.address())
		if err != nil {
			return "", err
		}
		return t.address() + " accepts connections", c.Close()
	}
	st, err := s.statusOf(ctx, t, namespace)
	role := "a replica"
	if st.primary {
		role = "a primary"
	}
	return fmt.Sprintf("%s is %s; sslmode=%s", t.address(), role, t.SSLMode), err
}
