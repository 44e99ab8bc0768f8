package file

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/checker/startup"
	"coup/cluster"
	"coup/history"
	"coup/workload"
)

func TestFormationAndServerAreValidated(t *testing.T) {
	const start = "start = ['x']\n"
	for text, want := range map[string]string{
		start + "formation.on_restart = true":             "set initial",
		start + "formation.join = ['{leader}']":           "unknown placeholder {leader}",
		start + "formation.join = ['{formation}']":        "move it to start",
		"start = ['{formation}']\nformation.join = ['a']": "begin with a program",
		"start = ['x', '{formation}']":                    "unknown placeholder {formation}",
		"unit = 'u'\nformation.join = ['a']":              "remove the table",
		start + "server = 'kv'":                           "write {server}",
		"image = 'i'\nserver = 'kv'":                      "remove it",
		"project = 'p'\nnodes = ['a:http']":               "valid port",
		start + "first_number = -1":                       "first_number",
	} {
		_, err := Read(write(t, "client = ['y']\n"+text))
		require.ErrorContains(t, err, want, text)
	}
	_, err := Read(write(t, start+"client = ['y']\nservice.seed.start = ['z']\nservice.server.start = ['z']"))
	require.NoError(t, err, "the placeholders of unused keys are valid names")
}

func TestFormationArguments(t *testing.T) {
	const common = `client = ["y"]
first_number = 0
formation.initial = ["new"]
formation.bootstrap = ["boot"]
formation.join = ["join", "{seed}"]
membership.linearizable_list = true
`
	peers := []cluster.Member{{ID: "n1", Address: "a"}, {ID: "n2", Address: "b"}}
	launches := []cluster.Launch{{Member: peers[0], First: true}, {Member: peers[1], First: true}, {Member: peers[1]},
		{ID: "n3", Begins: cluster.Join}}
	for text, want := range map[string][]string{
		"start = ['x', '{formation}', '{number}']":      {"new,boot,0", "new,join,a,1", "1", "join,a,2"},
		"start = ['x']\nformation.on_restart = true":    {"new,boot", "new,join,a", "new,join,a", "join,a"},
		"start = ['x']\nenvironment.A = '{formation}'":  {"A=new boot", "A=new join a", "A=", "A=join a"},
		"start = ['x']\nmembership.join = ['x', 'own']": {"new,boot", "new,join,a", "", "own"},
	} {
		s, err := Read(write(t, common+text))
		require.NoError(t, err)
		require.Empty(t, s.Warnings())
		for i, l := range launches {
			l.Peers = peers
			p, err := s.Process(l)
			require.NoError(t, err)
			require.Equal(t, want[i], strings.Join(append(p.Arguments, p.Environment...), ","), text)
		}
	}
}

func TestPeersCanOmitTheNodeItself(t *testing.T) {
	const common = "client = ['y']\nstart = ['x', '{peers}']\nformation.join = ['{seed}']\n"
	peers := []cluster.Member{{ID: "n1", Address: "a"}, {ID: "n2", Address: "b"}, {ID: "n3", Address: "c"}}
	for text, want := range map[string][]string{
		"":                 {"n1=a,n2=b,n3=c", "n1=a,n2=b,n3=c a"},
		"omit_self = true": {"n2=b,n3=c", "n1=a,n3=c a"},
	} {
		s, err := Read(write(t, common+text))
		require.NoError(t, err)
		for i := range want {
			p, err := s.Process(cluster.Launch{Member: peers[i], Peers: peers, First: true})
			require.NoError(t, err)
			require.Equal(t, want[i], strings.Join(p.Arguments, " "), text)
		}
	}
}

func TestASecondListOfPeersHasItsOwnFormat(t *testing.T) {
	const common = "client = ['sh']\npeers.http = 'http://{address}:{port}'\n"
	s, err := Read(write(t, common+"start = ['sh', '{peers}', '{peers.http}']"))
	require.NoError(t, err)
	peers := []cluster.Member{{ID: "n1", Address: "a"}, {ID: "n2", Address: "b"}}
	p, err := s.Process(cluster.Launch{Member: peers[0], Peers: peers})
	require.NoError(t, err)
	require.Equal(t, []string{"n1=a,n2=b", "http://a:4100,http://b:4100"}, p.Arguments)

	_, err = Read(write(t, common+"start = ['sh', '{peers.raft}']"))
	require.ErrorContains(t, err, "unknown placeholder {peers.raft}")
}

// slowElection is a cluster, and a connection to it, whose first write fails.
type slowElection struct {
	events []string
	state  string
}

func (*slowElection) Nodes() []cluster.Node     { return memberNodes }
func (*slowElection) Close()                    {}
func (c *slowElection) Client() workload.Client { return c }

func (*slowElection) Observe(context.Context, cluster.Node) record.Observation {
	return record.Observation{}
}

func (c *slowElection) Process(context.Context, string) (cluster.ProcessState, error) {
	return cluster.ProcessState{State: c.state}, nil
}

func (c *slowElection) StartNodes(_ context.Context, ids ...string) error {
	c.events = append(c.events, ids...)
	return nil
}

func (c *slowElection) Do(context.Context, workload.Op) history.Event {
	result := history.OK
	if len(c.events) == 1 {
		result = history.Fail
	}
	c.events = append(c.events, string(result))
	return history.Event{Type: result}
}

func TestANodeJoinsOnlyAWorkingCluster(t *testing.T) {
	s, err := Read(write(t, "start = ['x']\nclient = ['y']\nformation.join = []"))
	require.NoError(t, err)
	s.probe.Workload = workload.Default
	c := &slowElection{}
	f := &former{system: s, nodes: c, connection: c}
	require.NoError(t, f.join(t.Context(), 0))
	require.NoError(t, f.join(t.Context(), 1))
	require.Equal(t, []string{"n1", "fail", "ok", "n2", "ok"}, c.events)

	c = &slowElection{state: "dead"}
	f = &former{system: s, nodes: c, connection: c}
	require.ErrorContains(t, f.join(t.Context(), 0), "n1: it exited")
}

// failingStatus is a cluster whose status requests always fail.
type failingStatus struct {
	slowElection
	failure string
}

func (c *failingStatus) Observe(context.Context, cluster.Node) record.Observation {
	return record.Observation{Error: c.failure}
}

func TestAFormationEndsEarlyOnlyAtAClearMistake(t *testing.T) {
	const exits = "the client program exited without a response"
	for _, test := range []struct {
		keys, failure string
		want          time.Duration
	}{
		{"", exits, startup.Patience},
		{"ready = '20s'", exits, 20 * time.Second},
		{"", "connection refused", formStepTime},
	} {
		s, err := Read(write(t, "start = ['x']\nclient = ['y']\nformation.join = []\n"+test.keys))
		require.NoError(t, err)
		synctest.Test(t, func(t *testing.T) {
			c := &failingStatus{failure: test.failure}
			f := &former{system: s, nodes: c, connection: c}
			begun := time.Now()
			require.ErrorContains(t, f.join(t.Context(), 0), test.failure)
			require.InDelta(t, test.want.Seconds(), time.Since(begun).Seconds(), 1, test)
		})
	}
}

func TestAnotherBuildReplacesTheServerAndNotItsWrapper(t *testing.T) {
	path := write(t, "start = ['sh', '{server}']\nserver = 'kv.sh'\nclient = ['y']")
	original := filepath.Join(filepath.Dir(path), "kv.sh")
	fixed := filepath.Join(t.TempDir(), "fixed.sh")
	require.NoError(t, os.WriteFile(original, nil, 0o644))
	require.NoError(t, os.WriteFile(fixed, nil, 0o755))
	s, err := Read(path)
	require.NoError(t, err)
	for given, want := range map[string]string{"": original, fixed: fixed} {
		binary, err := s.Program(t.Context(), given)
		require.NoError(t, err)
		p, err := s.Process(cluster.Launch{Binary: binary})
		require.NoError(t, err)
		require.Equal(t, "sh", filepath.Base(p.Program))
		require.Equal(t, []string{want}, p.Arguments)
	}
	_, err = s.Program(t.Context(), "sh")
	require.ErrorContains(t, err, "cannot take the place", "as stored by a run before server was set")

	s, err = Read(write(t, "start = ['sh', 'kv.sh']\nclient = ['y']"))
	require.NoError(t, err)
	_, err = s.Program(t.Context(), fixed)
	require.ErrorContains(t, err, "would replace sh")
	_, err = s.Program(t.Context(), "sh")
	require.NoError(t, err, "a replay passes the stored program")
}

// Catches a node that adds itself while coup takes it for waiting, which makes a correct membership look wrong.
func TestAJoinIsEitherAnArgumentOrARequest(t *testing.T) {
	for _, c := range []struct{ keys, request, want string }{
		{"[membership]", "add-member", "set membership.join"},
		{"[membership]", "", "set membership.removed_log"},
		{"membership.removed_log = 'removed'", "", ""},
		{"membership.join = ['x', '-wait']", "add-member", ""},
		{"formation.add_member = true\n[membership]", "add-member", ""},
	} {
		s, err := Read(write(t, "start = ['x']\nclient = ['y']\nformation.join = ['{seed}']\n"+c.keys))
		require.NoError(t, err)
		s.declared = []string{"list-members", "remove-member", c.request}
		if c.want == "" {
			require.NoError(t, s.checkMembershipRequests(), c.keys)
		} else {
			require.ErrorContains(t, s.checkMembershipRequests(), c.want)
		}
	}
}
