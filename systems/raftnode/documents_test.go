package raftnode

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/raftnode/client"
	"coup/workload"
)

// Catches a client that overlooks a partially applied transaction, pages from different points in time, or a watch with
// a gap.
func TestDocumentsThatAreTorn(t *testing.T) {
	list := func(revision, a, b, c string) string {
		one := func(part, revision string) string {
			return `{"key":"k/` + part + `","value":"` + revision + `","revision":` + revision + `}`
		}
		return `{"keys":[` + one("a", a) + `,` + one("b", b) + `,` + one("c", c) + `],"revision":` +
			revision + `,"node":"n1"}`
	}
	changes := func(upTo string, revisions ...string) string {
		text := ""
		for _, r := range revisions {
			for _, part := range []string{"a", "b", "c"} {
				if text != "" {
					text += ","
				}
				text += `{"key":"k/` + part + `","value":"` + r + `","revision":` + r + `}`
			}
		}
		return `{"changes":[` + text + `],"revision":` + upTo + `,"node":"n1"}`
	}
	for _, c := range []struct {
		name          string
		second, watch string
		want          history.Value
	}{
		{"whole", list("9", "7", "7", "7"), changes("8", "5", "7"), history.Int(7)},
		{"in two answers", list("9", "5", "5", "5"), changes("5", "5"), history.Int(5)},
		{"half a transaction", list("9", "7", "7", "5"), "", unwritten},
		{"a change left out", list("9", "7", "7", "7"), changes("8", "5"), unwritten},
		{"a later change first", list("9", "7", "7", "7"), changes("8", "8"), unwritten},
		{"nothing told", list("9", "7", "7", "7"), changes("8"), unwritten},
	} {
		t.Run(c.name, func(t *testing.T) {
			lists := 0
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == "/watch":
					io.WriteString(w, c.watch)
				case lists == 0:
					lists++
					io.WriteString(w, list("4", "3", "3", "3"))
				default:
					io.WriteString(w, c.second)
				}
			}))
			defer node.Close()
			nodes, err := client.New(map[string]string{"n1": node.URL}, client.Options{})
			require.NoError(t, err)
			defer nodes.Close()
			d := newDocumentClient(nodes)
			read := workload.Op{F: history.Read, Key: "k", Node: "n1"}
			require.Equal(t, history.Int(3), d.Do(t.Context(), read).Value)
			got := d.Do(t.Context(), read)
			require.Equal(t, history.OK, got.Type)
			require.Equal(t, c.want, got.Value, got.Error)
		})
	}
}
