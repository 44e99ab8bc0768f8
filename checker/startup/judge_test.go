package startup

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestOnlyALastingMistakeEndsTheWait(t *testing.T) {
	failing := func(text string, lasted time.Duration) Facts {
		return Facts{Operations: 9, Nodes: []Node{{ID: "n1"}}, Error: Error{Text: text, Count: 9, Last: lasted}}
	}
	listening := func(address string, udp bool, n Node) Facts {
		n.ID, n.Error, n.Sockets = "n1", Error{Text: "refused", Count: 9}, []Socket{{netip.MustParseAddrPort(address), udp}}
		return Facts{Port: 4100, Nodes: []Node{n}}
	}
	for _, c := range []struct {
		facts    Facts
		hopeless bool
		quotes   string
	}{
		{failing("WRONGPASS invalid password", Patience), true, "WRONGPASS invalid password"},
		{failing("WRONGPASS invalid password", Patience-1), false, "WRONGPASS"},
		{failing("login failed: the server is starting", time.Hour), false, "starting"},
		{failing("E42", time.Hour), false, "E42"},
		{listening("127.0.0.1:4100", false, Node{Quiet: Patience}), true, "127.0.0.1:4100"},
		{listening("127.0.0.1:4100", false, Node{}), false, "127.0.0.1:4100"},
		{listening("0.0.0.0:4100", true, Node{Quiet: Patience}), true, "UDP"},
		{listening("0.0.0.0:4100", false, Node{Quiet: time.Hour}), false, "refused"},
		{listening("0.0.0.0:7000", false, Node{Quiet: time.Hour}), false, "7000"},
		{listening("0.0.0.0:7000", false, Node{Quiet: Patience, ServesOn: 7000}), true, "port = 7000"},
		{Facts{Nodes: []Node{{ID: "n1"}}, Lack: "two leaders"}, false, "two leaders"},
	} {
		c.facts.Waited = time.Hour
		require.Equal(t, c.hopeless, c.facts.Hopeless(), "%+v", c.facts)
		reason := Judge(c.facts, func(node string) []string { return []string{"log of " + node} })
		require.Equal(t, record.Harness, reason.Verdict)
		require.Contains(t, reason.Text, c.quotes)
		require.Contains(t, reason.Details[0], "log of n1")
		c.facts.Ready = c.facts.Waited + 1
		require.False(t, c.facts.Hopeless(), "before the ready time: %+v", c.facts)
	}
}

// Catches a bug in a system's first start that is blamed on the user.
func TestDamageFromACrashIsNoSetupError(t *testing.T) {
	for text, want := range map[string]bool{"": false, "timeout": false, "Unknown database": false, "no password": true} {
		require.Equal(t, want, Facts{Crashed: true, Error: Error{Text: text}}.IsSetupError(), text)
	}
}

func TestTheMainErrorStillOccurs(t *testing.T) {
	var tally Tally
	for i := range 3 {
		tally.Add(fmt.Sprintf("no password for k%d", i), 0)
	}
	tally.Add("timeout", time.Minute)
	tally.Add("timeout", time.Minute)
	require.Equal(t, 3, tally.MostFrequent().Count)
	require.Equal(t, "timeout", tally.Main().Text)
	tally.Add("unknown command", time.Minute)
	require.Equal(t, "unknown command", tally.Main().Text)
}

func TestParseSockets(t *testing.T) {
	require.Equal(t, "[127.0.0.1:6379 [::1]:80 0.0.0.0:53 (UDP)]", fmt.Sprint(ParseSockets(`sl local_address rem_address st
 0: 0100007F:18EB 00000000:0000 0A
 1: 0100007F:18EC 0100007F:1000 01
 3: odd 0 0A
 0: 00000000000000000000000001000000:0050 0:0 0A
 0: 00000000:0035 00000000:0000 07`)))
}

// Catches a start script that is given up on before it has created its database or its user.
func TestInitializationGetsTheTimeForAStart(t *testing.T) {
	for text, early := range map[string]bool{`database "app" does not exist`: false, "Access denied": false,
		"404 page not found": false, "malformed HTTP response": true} {
		f := Facts{Grace: 30 * time.Second, Waited: 29 * time.Second,
			Nodes: []Node{{ID: "n1", Error: Error{Text: text, Count: 9, Last: 29 * time.Second}}}}
		require.Equal(t, early, f.Hopeless(), text)
		require.Contains(t, f.Symptom(), "may be a setup error")
		f.Waited = f.Grace
		require.True(t, f.Hopeless(), text)
	}
}

func TestTheLeadersErrorIsPreferredToTheRefusalsOfFollowers(t *testing.T) {
	for _, refusal := range []string{"HTTP 503: not the leader", `{"error":"not_leader"}`, "HTTP 307: redirect to n1"} {
		var errors Tally
		errors.Add(refusal, 0)
		errors.Add(refusal, 0)
		require.Equal(t, refusal, errors.Main().Text)
		errors.Add("timed out", 0)
		require.Equal(t, "timed out", errors.Main().Text)
	}
}
