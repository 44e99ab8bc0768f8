package server

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/docgen"
	"coup/raftnode/api"
	"coup/raftnode/client"
)

var update = flag.Bool("update", false, "write docs/node/openapi.json, and the routes of docs/node/api.md, anew")

const (
	openAPIPage = "../../docs/node/openapi.json"
	apiPage     = "../../docs/node/api.md"
)

type object = map[string]any

// schemas holds the JSON schemas of Go types, by type name.
type schemas struct {
	t        *testing.T
	found    object
	comments map[string]string // by type and field
}

func (s *schemas) of(t reflect.Type) object {
	switch t.Kind() {
	case reflect.Pointer:
		return s.of(t.Elem())
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Interface:
		return object{}
	case reflect.Uint64:
		return object{"type": "integer", "format": "uint64", "minimum": 0}
	case reflect.Uint32:
		return object{"type": "integer", "minimum": 0}
	case reflect.Int, reflect.Int64:
		return object{"type": "integer", "format": "int64"}
	case reflect.Slice:
		return object{"type": "array", "items": s.of(t.Elem())}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": s.of(t.Elem())}
	case reflect.Struct:
		name := t.Name()
		if t.PkgPath() != reflect.TypeFor[api.Answer]().PkgPath() {
			name = "Raft" + name // package api has types of the same names
		}
		if s.found[name] == nil {
			s.found[name] = object{}
			s.found[name] = s.fields(t)
		}
		return object{"$ref": "#/components/schemas/" + name}
	}
	require.FailNow(s.t, "no schema", "%v", t)
	return nil
}

func (s *schemas) fields(t reflect.Type) object {
	properties, required := object{}, []string{}
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" || name == "-" {
			continue
		}
		property := s.of(f.Type)
		owner := t
		if len(f.Index) > 1 {
			owner = t.FieldByIndex(f.Index[:len(f.Index)-1]).Type
		}
		if comment := s.comments[owner.Name()+"."+f.Name]; comment != "" {
			property["description"] = comment
		}
		properties[name] = property
		if !strings.Contains(options, "omitempty") {
			required = append(required, name)
		}
	}
	schema := object{"type": "object", "properties": properties, "additionalProperties": false}
	if len(required) > 0 {
		slices.Sort(required)
		schema["required"] = required
	}
	if comment := s.comments[t.Name()]; comment != "" {
		schema["description"] = comment
	}
	return schema
}

// commented returns the comments on package api's types and fields.
func commented(t *testing.T) map[string]string {
	found := make(map[string]string)
	files, err := filepath.Glob("../api/*.go")
	require.NoError(t, err)
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		require.NoError(t, err)
		plain := func(groups ...*ast.CommentGroup) string {
			text := ""
			for _, g := range groups {
				text += " " + g.Text()
			}
			return strings.Join(strings.Fields(text), " ")
		}
		for _, d := range file.Decls {
			g, ok := d.(*ast.GenDecl)
			if !ok || g.Tok != token.TYPE {
				continue
			}
			of := g.Specs[0].(*ast.TypeSpec)
			found[of.Name.Name] = plain(g.Doc)
			if s, ok := of.Type.(*ast.StructType); ok {
				for _, f := range s.Fields.List {
					for _, n := range f.Names {
						found[of.Name.Name+"."+n.Name] = plain(f.Doc, f.Comment)
					}
				}
			}
		}
	}
	return found
}

func allRoutes() []route {
	m := NewMetrics()
	return New(Options{ID: "n1", Loop: NewLoop(m), Metrics: m}).routes()
}

// openAPI returns the OpenAPI description of a node's routes.
func openAPI(t *testing.T) (page object, all *schemas) {
	all = &schemas{t, object{}, commented(t)}
	content := func(of any) object {
		if of == nil {
			return object{"text/plain": object{"schema": object{"type": "string"}}}
		}
		if _, file := of.([]byte); file {
			return object{"application/gzip": object{}}
		}
		return object{"application/json": object{"schema": all.of(reflect.TypeOf(of))}}
	}
	refused := object{"description": "why it did not succeed", "content": content(api.ErrorReply{})}
	paths := object{}
	routes := allRoutes()
	for _, r := range routes {
		for field, text := range map[string]string{"does": r.does, "returns": r.returns, "by": r.by, "method": r.method,
			"command": r.command} {
			require.NotEmpty(t, text, "raftnode/server/routes.go: the row of %s has no %s", r.pattern, field)
		}
		if r.method != none {
			of, method, _ := strings.Cut(r.method, ".")
			_, found := map[string]reflect.Type{"Client": reflect.TypeFor[*client.Client](),
				"Session": reflect.TypeFor[*client.Session]()}[of].MethodByName(method)
			require.True(t, found, "package client has no %s, which routes.go names for %s", r.method, r.pattern)
		}
		method, path, _ := strings.Cut(r.pattern, " ")
		parameters := []object{}
		for _, name := range regexp.MustCompile(`\{(\w+)\}`).FindAllStringSubmatch(path, -1) {
			parameters = append(parameters, object{"name": name[1], "in": "path", "required": true,
				"schema": object{"type": "string"}})
		}
		for name := range strings.FieldsSeq(r.query) {
			schema := object{"type": "string"}
			if strings.Contains(name, "*") {
				schema = object{"type": "integer", "format": "uint64", "minimum": 0}
			}
			if name == consistency {
				schema["enum"] = []string{"linearizable", "lease", "follower", "stale"}
			}
			parameters = append(parameters, object{"name": strings.Trim(name, "*!"), "in": "query",
				"required": strings.Contains(name, "!"), "schema": schema})
		}
		operation := object{"summary": r.does, "parameters": parameters, "responses": object{
			"200": object{"description": "it succeeded", "content": content(r.answer)}, "default": refused,
		}}
		if r.body != nil {
			operation["requestBody"] = object{"required": method != "DELETE" || strings.Contains(path, "list"),
				"content": content(r.body)}
		}
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path].(object)[strings.ToLower(method)] = operation
	}
	all.found["Error"].(object)["properties"].(object)["type"].(object)["enum"] = slices.Sorted(maps.Keys(errorTypes(t)))
	return object{
		"openapi": "3.1.1", "info": object{"title": "raftnode", "version": "1", "description": "docs/node/api.md says more."},
		"paths": paths, "components": object{"schemas": all.found},
	}, all
}

// Catches a route, field or error for which the OpenAPI file disagrees with the handlers. The -update flag rewrites the
// file.
func TestOpenAPIIsUpToDate(t *testing.T) {
	page, all := openAPI(t)
	var want bytes.Buffer
	e := json.NewEncoder(&want)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	require.NoError(t, e.Encode(page))
	if *update {
		require.NoError(t, os.WriteFile(openAPIPage, want.Bytes(), 0o644))
	}
	got, err := os.ReadFile(openAPIPage)
	require.NoError(t, err)
	require.True(t, bytes.Equal(want.Bytes(), got), "docs/node/openapi.json is not what the node has: make docs")

	code := func(text string) string {
		if text == none {
			return none
		}
		return "`" + text + "`"
	}
	table := "| route | body | response | served by | in Go | command |\n|---|---|---|---|---|---|\n"
	for _, r := range allRoutes() {
		table += fmt.Sprintf("| `%s` | %s | %s | %s | %s | %s |\n", r.pattern, r.takes, r.returns, r.by,
			code(r.method), code(r.command))
	}
	if *update {
		require.NoError(t, docgen.Write(apiPage, "", "routes", "", table))
	}
	manual, err := os.ReadFile(apiPage)
	require.NoError(t, err)
	require.Contains(t, string(manual), table,
		"docs/node/api.md does not have the routes of raftnode/server/routes.go: make docs")

	// A node's responses have the fields that the file describes.
	n, routes := newLonely(t), allRoutes()
	session := mustSucceed[api.SessionAnswer](n, "POST /sessions", `{"ttl_ms":60000}`).Session
	for _, c := range []struct{ route, request, body string }{
		{"PUT /kv/{key}", "PUT /kv/a", `{"value":"1"}`},
		{"GET /kv/{key}", "GET /kv/a", ""},
		{"GET /kv/{key}", "GET /kv/none", ""},
		{"POST /kv/{key}/cas", "POST /kv/a/cas", `{"expect":"2","value":"1"}`},
		{"POST /txn", "POST /txn", `{"then":[{"get":"a"},{"put":"b","value":"1"},{"delete_prefix":"a"}]}`},
		{"GET /kv", "GET /kv?limit=1", ""},
		{"GET /watch", "GET /watch?after=0", ""},
		{"PUT /lists/{list}", "PUT /lists/l", fmt.Sprintf(`{"value":"1","session":%d,"sequence":1,"acked":0}`, session)},
		{"GET /lists/{list}", "GET /lists/l", ""},
		{"PUT /sessions/{id}", fmt.Sprint("PUT /sessions/", session), ""},
		{"GET /raft/status", "GET /raft/status", ""},
		{"GET /raft/config", "GET /raft/config", ""},
		{"GET /healthz", "GET /healthz", ""},
	} {
		status, content := n.sendRequest(c.request, c.body)
		var answer any
		require.NoError(t, json.Unmarshal([]byte(content), &answer), c.request)
		of := routes[slices.IndexFunc(routes, func(r route) bool { return r.pattern == c.route })].answer
		if status != 200 {
			of = api.ErrorReply{}
		}
		all.check(all.of(reflect.TypeOf(of)), answer, c.request)
	}
}

// check validates a response against a schema.
func (s *schemas) check(schema object, answer any, where string) {
	if ref, ok := schema["$ref"].(string); ok {
		schema = s.found[ref[strings.LastIndex(ref, "/")+1:]].(object)
	}
	switch answer := answer.(type) {
	case []any:
		for _, one := range answer {
			s.check(schema["items"].(object), one, where)
		}
	case map[string]any:
		properties, fixed := schema["properties"].(object)
		if !fixed {
			return
		}
		required, _ := schema["required"].([]string)
		for _, name := range required {
			require.Contains(s.t, answer, name, where)
		}
		for name, value := range answer {
			require.Contains(s.t, properties, name, where)
			s.check(properties[name].(object), value, where+" "+name)
		}
	}
}
