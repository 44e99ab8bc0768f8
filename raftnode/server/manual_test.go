package server

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"coup/raftnode/api"
	"coup/raftnode/bus"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
)

// section returns the part of a page below a heading, up to the next second-level heading.
func section(t *testing.T, page, heading string) string {
	_, rest, found := strings.Cut(page, "\n## "+heading+"\n")
	require.True(t, found, "no heading %q", heading)
	text, _, _ := strings.Cut(rest, "\n## ")
	return text
}

// firstCells returns the first cell of each table row in a section, if that cell is formatted as code.
func firstCells(section string) (cells []string) {
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(section, -1) {
		cells = append(cells, row[1])
	}
	return cells
}

// errorTypes returns the error types of package api, with the HTTP status that their comments give.
func errorTypes(t *testing.T) map[string]string {
	file, err := parser.ParseFile(token.NewFileSet(), "../api/api.go", nil, parser.ParseComments)
	require.NoError(t, err)
	found := make(map[string]string)
	ast.Inspect(file, func(n ast.Node) bool {
		v, ok := n.(*ast.ValueSpec)
		if !ok {
			return true
		}
		if kind, ok := v.Type.(*ast.Ident); ok && kind.Name == "ErrorType" {
			name, err := strconv.Unquote(v.Values[0].(*ast.BasicLit).Value)
			require.NoError(t, err)
			found[name] = regexp.MustCompile(`\b[45]\d\d\b`).FindString(v.Doc.Text() + v.Comment.Text())
		}
		return true
	})
	return found
}

// Catches a page that omits a route or an error or lists a nonexistent one, and a metric without help text. Fields are
// documented in openapi.json.
func TestAPIPageIsUpToDate(t *testing.T) {
	b, err := os.ReadFile("../../docs/node/api.md")
	require.NoError(t, err)
	page := string(b)

	m := NewMetrics()
	m.snapshot.WithLabelValues("take")
	s := New(Options{ID: "n1", Loop: NewLoop(m), Metrics: m, BusStats: func() bus.Stats { return bus.Stats{} },
		Disk: func() store.Usage { return store.Usage{} }, StoreBytes: func() uint64 { return 1 },
		LastBackup: func() int64 {
			return 1
		}, MaxSessions: 1, Certificates: func() map[string]time.Time { return map[string]time.Time{"bus": {}} }})
	running(t, s.loop,
		&scripted{state: replica.Status{Status: raft.Status{Role: raft.Leader,
			Progress: map[raft.NodeID]raft.PeerProgress{"n2": {}}}}})

	var routes []string
	for _, r := range s.routes() {
		routes = append(routes, r.pattern)
	}
	table, _, _ := strings.Cut(section(t, page, "Routes"), "\n### ")
	require.Equal(t, routes, firstCells(table))

	var metrics []string
	families, err := m.registry.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), "raftnode_") {
			metrics = append(metrics, f.GetName())
			require.NotEmpty(t, f.GetHelp(), f.GetName())
		}
	}
	require.Greater(t, len(metrics), 20)

	dashboard, err := os.ReadFile("../../deploy/grafana.json")
	require.NoError(t, err)
	require.True(t, json.Valid(dashboard))
	shown := regexp.MustCompile(`raftnode_\w+`).FindAllString(string(dashboard), -1)
	require.Greater(t, len(shown), 10)
	for _, name := range shown {
		require.Contains(t, metrics, strings.TrimSuffix(name, "_bucket"), "deploy/grafana.json")
	}

	rules, err := os.ReadFile("../../deploy/prometheus-rules.yaml")
	require.NoError(t, err)
	var parsed struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations map[string]string
			}
		}
	}
	require.NoError(t, yaml.Unmarshal(rules, &parsed))
	require.Len(t, parsed.Groups, 1)
	for _, rule := range parsed.Groups[0].Rules {
		require.NotEmpty(t, rule.Annotations["summary"], rule.Alert)
		named := regexp.MustCompile(`raftnode_\w+`).FindAllString(rule.Expr, -1)
		require.NotEmpty(t, named, rule.Alert)
		for _, name := range named {
			require.Contains(t, metrics, strings.TrimSuffix(name, "_bucket"), rule.Alert)
		}
	}

	types, errors := errorTypes(t), section(t, page, "Errors")
	require.Len(t, firstCells(errors), len(types))
	for name, status := range types {
		require.Contains(t, errors, "| `"+name+"` | "+status+" |")
	}

	service, err := os.ReadFile("../api/apipb/api.proto")
	require.NoError(t, err)
	for _, value := range regexp.MustCompile(`(?m)^  ([A-Z_]+) = [1-9]`).FindAllStringSubmatch(string(service), -1) {
		require.Contains(t, section(t, page, "gRPC"), "`"+value[1]+"`")
	}
	require.Contains(t, section(t, page, "Headers"), "`"+api.RequestIDHeader+"`")
}
