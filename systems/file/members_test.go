package file

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
)

func TestMembershipTableIsValidated(t *testing.T) {
	const head = "start = [\"x\"]\nclient = [\"y\"]\n[membership]\n"
	for text, want := range map[string]string{
		head:                            "how a joining node starts",
		head + `join = ["z"]`:           "the same program as start",
		head + `join = ["x", "{seed}"]`: "{seed}",
		head + "join = [\"x\"]\nadd_before_start = true":                 "needs removed_log",
		head + "files = {\"../a\" = \"\"}":                               "../a",
		"unit = \"u\"\nclient = [\"y\"]\n[membership]\njoin = [\"x\"]\n": "already running",
	} {
		_, err := Read(write(t, text))
		require.ErrorContains(t, err, want, text)
	}
}

func TestJoiningNodeStartsAsDescribed(t *testing.T) {
	s, err := Read(write(t, `start = ["x", "new", "{peers}"]
client = ["y"]
environment = {A = "1", B = "2"}
files = {conf = "new"}
[membership]
join = ["x", "join", "{peers}"]
environment = {B = "{id}"}
files = {conf = "existing"}`))
	require.NoError(t, err)
	launch := cluster.Launch{ID: "n4", Begins: cluster.Join,
		Peers: []cluster.Member{{ID: "n1", Address: "a"}}}
	p, err := s.Process(launch)
	require.NoError(t, err)
	require.Equal(t, []string{"join", "n1=a"}, p.Arguments)
	require.ElementsMatch(t, []string{"A=1", "B=n4"}, p.Environment)
	require.Equal(t, "existing", string(p.Files["conf"]))

	launch.Begins = cluster.Bootstrap
	p, err = s.Process(launch)
	require.NoError(t, err)
	require.Equal(t, []string{"new", "n1=a"}, p.Arguments)
	require.Equal(t, "new", string(p.Files["conf"]))
}

var memberNodes = []cluster.Node{
	{ID: "n1", Address: "127.0.0.1", ClientURL: "http://127.0.0.1:1"}, {ID: "n2", Address: "127.0.0.2"},
}

// A broken client program gives an error that names the request and the node, and only "fail" counts as a refusal.
func TestBrokenMembershipResponses(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	for _, c := range []struct {
		response, want string
		list, refused  bool
	}{
		{response: `{"result":"fail","error":"busy"}`, want: "add n2 at n1: busy", refused: true},
		{response: `{"result":"info"}`, want: "add n2 at n1: no reason given"},
		{response: `{"result":"done"}`, want: `add n2 at n1: the client program returned the result "done"`},
		{response: `nonsense`, want: "add n2 at n1: the client program"},
		{response: `!`, want: "a bug of the client"},
		{response: `{"result":"ok","value":7}`, want: "list members at n1: the client program returned the voters", list: true},
		{response: `{"result":"ok"}`, want: "list members at n1", list: true},
		{response: `{"result":"ok","value":[]}`, want: "no voters", list: true},
		{response: `{"result":"ok","value":["n1"],"learners":1}`, want: "returned the learners", list: true},
		{response: `{"result":"ok","value":["n9"]}`, want: `"n9", which is neither`, list: true},
		{response: `{"result":"ok","value":["n1","127.0.0.1:80"]}`, want: "n1 twice", list: true},
	} {
		t.Setenv(answersVariable, c.response)
		s, err := Read(write(t, "start = [\"x\"]\nclient = ["+strconv.Quote(self)+"]\n[membership]\njoin = [\"x\"]\n"))
		require.NoError(t, err)
		s.declared = []string{"list-members", "add-member", "remove-member"}
		admin := s.Administer(memberNodes)
		if c.list {
			_, err = admin.Members(t.Context(), "n1", false)
		} else {
			err = admin.Add(t.Context(), "n1", memberNodes[1])
		}
		require.ErrorContains(t, err, c.want, c.response)
		require.Equal(t, c.refused, errors.As(err, new(*cluster.RefusedError)), c.response)
	}
}

func TestPythonKitServesMembership(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	path := write(t, "start = [\"x\"]\nclient = [\"python3\", \"client.py\"]\n[membership]\njoin = [\"x\"]\n")
	const client = `import coup
class Store:
    learners = []
    def __init__(self, host, port): pass
    def close(self): pass
    def list_members(self): return {"value": ["127.0.0.1:9"], "learners": Store.learners}
    def add_member(self, member): raise coup.Refused(member["id"] + " is not welcome")
    def remove_member(self, member): Store.learners.remove(member["address"])
    def add_learner(self, member): Store.learners.append(member["address"])
`
	check := func(source string) (*System, error) {
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "client.py"), []byte(source+"coup.serve(Store)\n"),
			0o644))
		s, err := Read(path)
		require.NoError(t, err)
		return s, s.Check(systems.Settings{})
	}
	_, err := check(client)
	require.ErrorContains(t, err, "does not declare promote-member")
	s, err := check(client + "    def promote_member(self, member): pass\n")
	require.NoError(t, err)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	admin := s.Administer(memberNodes).(cluster.Reconfigurer)
	require.Equal(t, cluster.MembershipFeatures{Learners: true}, admin.Features())
	require.Equal(t, []string{"demote-member", "transfer-to-member", "move-member", "replace-voters"},
		s.MissingMembershipRequests())
	require.ErrorAs(t, admin.Add(ctx, "n1", memberNodes[1]), new(*cluster.RefusedError))
	require.NoError(t, admin.AddLearner(ctx, "n1", memberNodes[1]))
	listed, err := admin.List(ctx, "n1")
	require.NoError(t, err)
	require.Equal(t, cluster.Members{Voters: []string{"n1"}, Learners: []string{"n2"}}, listed)
	require.NoError(t, admin.Remove(ctx, "n1", "n2"))
	listed, err = admin.List(ctx, "n1")
	require.NoError(t, err)
	require.Empty(t, listed.Learners)

	s, err = check(client + `    def promote_member(self, member): pass
    def replace_voters(self, add, remove): raise coup.Refused(f"{add[0]['id']} for {remove}")
`)
	require.NoError(t, err)
	replacer := s.Administer(memberNodes).(cluster.Replacer)
	require.True(t, replacer.Features().Replaces)
	require.ErrorContains(t, replacer.Replace(ctx, "n1", memberNodes[1:], nil), "n2 for []")

	s, err = check(client + `    def promote_member(self, member): pass
    def demote_member(self, member): raise coup.Refused(member["id"] + " keeps its vote")
    def transfer_to_member(self, member): raise coup.Refused(member["id"] + " cannot lead")
`)
	require.NoError(t, err)
	require.Empty(t, s.Warnings())
	demoter := s.Administer(memberNodes).(cluster.Demoter)
	require.Equal(t, cluster.MembershipFeatures{Learners: true, Demotes: true, Transfers: true}, demoter.Features())
	require.EqualError(t, demoter.Demote(ctx, "n1", "n2"), "demote n2 at n1: n2 keeps its vote")
	require.EqualError(t, demoter.(cluster.Transferrer).Transfer(ctx, "n1", "n2"), "transfer to n2 at n1: n2 cannot lead")
}

func TestNodesThatAddThemselvesNeedNoRequestsThatAddMembers(t *testing.T) {
	s, err := Read(write(t, "start = ['x']\nclient = ['y']\nformation.join = ['-j']\nmembership.removed_log = 'bye'"))
	require.NoError(t, err)
	s.declared = []string{"list-members", "remove-member"}
	require.Equal(t, []string{"transfer-to-member", "move-member"}, s.MissingMembershipRequests())
}
