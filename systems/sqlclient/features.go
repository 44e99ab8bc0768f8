package sqlclient

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"coup/workload/sqlspec"
	"coup/workload/wire"
)

// The features that are neither kinds of statements nor rows of the table meta.
const (
	lockTable          = "LOCK TABLE"
	rereads            = "rereads" // every server has them
	validator          = "validator"
	heapValidator      = "verify_heapam"
	loggedTables       = "logged tables"
	transactionalDDL   = "DDL that a rollback undoes"
	consistentSnapshot = "WITH CONSISTENT SNAPSHOT"
)

// features are what a server was seen to support. They do not change.
type features struct {
	has       map[string]bool
	settings  []string // the statements that follow BEGIN
	inline    []string // some of inlineChanges
	spellings []spelling
	modes     []string          // of the planner, each as often as it is to be chosen
	paths     map[string][]path // by mode: those that a plan has proven
	proven    map[string][]path // like paths, but including those that the run omits
	indexes   []path            // those that exist, proven or not
	validator string            // the schema of amcheck
	explain   string            // the words that request a plan
	lacking   []string          // what could not be used, for the scope
}

// postgresqlSettings keep a deadlock from lasting a second, and the cost of a disabled scan from starting the JIT.
var postgresqlSettings = []string{"SET LOCAL lock_timeout = 200", "SET LOCAL jit = off"}

// probe tries out every feature, in transactions that it rolls back. meta holds the names in that table.
func (s *script) probe(meta []string) *features {
	f := &features{has: map[string]bool{rereads: true}, paths: map[string][]path{}, explain: "EXPLAIN"}
	for _, name := range meta {
		f.has[name] = true
	}
	// works notes a feature as lacking under name, unless that is empty.
	works := func(name string, try func(t *transaction)) bool {
		if s.err != nil {
			return false
		}
		t := &transaction{script: *s, features: f, random: rand.New(rand.NewPCG(0, 0))}
		t.do("%s", s.either("BEGIN", "START TRANSACTION"))
		try(t)
		t.rollBack()
		if _, wrong := t.err.(sqlspec.Findings); wrong || t.err == nil || classOf(t.err) == corrupt ||
			classOf(t.err) == duplicate || name != "" && s.postgresql() && isServerBug(t.err) {
			return true // the workload will show what is wrong
		}
		if !lacksFeature(t.err) {
			s.err = t.err
		} else if name != "" {
			f.lacking = append(f.lacking, name)
		}
		return false
	}
	statement := func(name, sql string) bool { return works(name, func(t *transaction) { t.do("%s", sql) }) }
	if s.postgresql() {
		f.settings = slices.DeleteFunc(slices.Clone(postgresqlSettings), func(sql string) bool { return !statement("", sql) })
		works("", func(t *transaction) { // with this limit, a GIN index returns a random part of its matches
			if limit := t.do("SHOW gin_fuzzy_search_limit").value(); t.err == nil && limit != "0" {
				f.settings = append(f.settings, "SET LOCAL gin_fuzzy_search_limit = 0")
			}
		})
		works("", func(t *transaction) { f.has[loggedTables] = len(t.do(unloggedLists).rows) == 0 && t.err == nil })
		s.probeDDL(f)
		f.has[lockTable] = statement(lockTable, "LOCK @lists IN ACCESS SHARE MODE")
		works("", func(t *transaction) {
			f.validator = t.do("SELECT extnamespace::regnamespace FROM pg_extension WHERE extname = 'amcheck'").value()
			t.send("SELECT " + f.validator + ".bt_index_check('" + s.config.Schema + ".meta_pkey'::regclass, true)")
			f.has[validator] = t.err == nil || classOf(t.err) == corrupt
			t.do("SELECT msg FROM %s.verify_heapam('@meta')", f.validator)
			f.has[heapValidator] = t.err == nil
		})
	} else {
		if tabular := "EXPLAIN FORMAT=TRADITIONAL"; statement("", tabular+" SELECT name FROM @meta") {
			f.explain = tabular // the default may be a tree
		}
		f.has[consistentSnapshot] = statement("", "START TRANSACTION READ WRITE, WITH CONSISTENT SNAPSHOT")
		f.has[validator] = statement("", "CHECK TABLE @meta")
	}
	if s.config.BeforeCommit != "" {
		works("", func(t *transaction) {
			if t.send(s.config.BeforeCommit); lacksFeature(t.err) {
				t.err = fmt.Errorf("the statement of the key before_commit fails: %v", t.err)
			}
		})
	}
	f.has[sqlspec.InlineDDL] = len(f.inline) > 0
	f.has[sqlspec.Savepoint] = !s.omits(sqlspec.Savepoint) &&
		works("savepoints", func(t *transaction) { t.undone("SELECT 1") })
	f.has[sqlspec.Prepared] = !s.omits(sqlspec.Prepared) && works("prepared statements", func(t *transaction) {
		var exclusive bool
		if exclusive, t.err = t.session.exclusive(t.ctx); t.err == nil && !exclusive {
			t.err = &serverError{message: "the connection is pooled", class: unsupported}
		}
		t.prepared = true
		t.do("SELECT value FROM @meta WHERE name = %s", text(metaComplete))
	})
	for _, name := range []string{checkConstraint, foreignKey, validator} {
		if !f.has[name] && !slices.Contains(s.config.Omit, name) {
			f.lacking = append(f.lacking, map[string]string{checkConstraint: "check constraints", foreignKey: "foreign keys",
				validator: s.either("the validator amcheck", "CHECK TABLE")}[name])
		}
	}
	f.probePaths(s.config, works)
	f.proven, f.paths = f.paths, nil
	for _, spelled := range spellings {
		if spelled.protocol != "" && spelled.protocol != s.config.Protocol || s.omits(spelled.kind) || s.omits(spelled.also) {
			continue
		}
		if spelled.kind == "" || works(spelled.name, spelled.try) {
			f.spellings = append(f.spellings, spelled)
		}
	}
	return f
}

// notImplemented matches the messages of compatible databases that have no separate code for what they lack.
var notImplemented = regexp.MustCompile(`(?i)support|implement|syntax|pars(e|ing)`)

// isServerBug reports whether an error is an internal one that does not name a missing feature.
func isServerBug(err error) bool {
	return classOf(err) == wire.Internal && !notImplemented.MatchString(err.Error())
}

// The keys of the rows that exist during a probe.
const probeList, probeItem = "probe", "probe/1"

func (t *transaction) insertProbes() {
	t.do("%s", row{key: probeList}.newList("1"))
	insertRow(t, row{key: probeItem})
}

// try performs the spelling on a row that exists, and on one that does not.
func (s spelling) try(t *transaction) {
	t.insertProbes()
	for _, key := range map[action][]string{readRow: {probeList, probeItem}, findItem: {probeItem, probeItem + "0"},
		readItem:   {probeItem},
		appendList: {probeList, probeList + "0"}, insertItem: {probeItem + "0"}, deleteItem: {probeItem}}[s.action] {
		r := t.row(key)
		r.element = "2"
		s.do(t, r)
	}
	if t.err != nil && !s.needsOptionalSchema(t.features) && !notImplemented.MatchString(t.err.Error()) {
		t.forbid(missing, violated)
	}
}

// needsOptionalSchema reports whether the spelling relies on a column or a deferrable constraint that a correct server
// may lack. For any other, a missing object or a violated constraint is as wrong in the probe as it is later.
func (s spelling) needsOptionalSchema(f *features) bool {
	return s.kind == sqlspec.TIDScan || s.kind == sqlspec.Deferred ||
		(s.kind == sqlspec.LargeValue || s.also == sqlspec.LargeValue) && !f.has[sqlspec.LargeValue]
}

// probePaths keeps each path in those modes in which its plan shows it.
func (f *features) probePaths(c *Config, works func(string, func(*transaction)) bool) {
	for _, p := range pathsOf(c.Protocol) {
		if slices.Contains(c.Omit, p.kind) {
			continue
		}
		exists, proven := p.create == "" || f.has[p.index], false
		if exists && p.index != "" {
			f.indexes = append(f.indexes, p)
		}
		if c.Protocol == MySQL && p.index == rebuiltIndex && exists { // only an audit knows the name for a hint
			continue
		}
		for _, mode := range p.modes(c.Protocol) {
			var plan result
			if exists && works("", func(t *transaction) {
				key, content := probeItem, tables[1].content
				if p.table == "lists" {
					key, content = probeList, tables[0].content
				}
				t.insertProbes()
				t.do("INSERT INTO @removed VALUES (%d, '%s')", idOf(sqlspec.Group(key)), key)
				for i := 0; p.node != "" && c.Protocol == MySQL && i < 3; i++ { // a range must not cover the whole table
					t.do("%s", row{key: fmt.Sprint(probeList, i)}.newList("1"))
					insertRow(t, row{key: fmt.Sprint(i, probeItem)})
				}
				if mode != "" {
					t.do("%s", mode)
				}
				plan = t.do("%s %s", f.explain, p.query(c.Protocol, content, key, p.where(key)))
			}) && p.proves(c.Protocol, plan) {
				f.paths[mode], proven = append(f.paths[mode], p), true
			}
		}
		if !proven {
			f.lacking = append(f.lacking, fmt.Sprint("the ", p))
		}
	}
}

// isProven reports whether a plan has shown a path, so that the audit's plan must too.
func (f *features) isProven(p path) bool {
	for _, paths := range f.proven {
		if slices.ContainsFunc(paths, func(q path) bool { return q.String() == p.String() }) {
			return true
		}
	}
	return false
}

// forcesIndex reports whether a plan has shown any index.
func (f *features) forcesIndex() bool { return slices.ContainsFunc(f.indexes, f.isProven) }

// without returns the features that a run uses. Each action keeps a spelling.
func (f *features) without(c *Config, omitted []string) *features {
	omits := func(kind string) bool { return slices.Contains(omitted, kind) || slices.Contains(c.Omit, kind) }
	used := *f
	used.has, used.paths, used.modes = maps.Clone(f.has), map[string][]path{}, nil
	maps.DeleteFunc(used.has, func(kind string, _ bool) bool { return omits(kind) })
	used.indexes = slices.DeleteFunc(slices.Clone(f.indexes), func(p path) bool { return omits(p.kind) })
	used.spellings = slices.DeleteFunc(slices.Clone(f.spellings), func(s spelling) bool {
		return omits(s.kind) || omits(s.also) || s.predicate && !c.judgesPredicates()
	})
	// A table scan makes its transaction conflict with all writers.
	for _, mode := range slices.Concat(slices.Repeat([]string{indexScans}, 18), slices.Repeat([]string{bitmapScans}, 9),
		[]string{tableScans, tidScans, hashJoins, mergeJoins, parallelScans, ""}) {
		used.paths[mode] = slices.DeleteFunc(slices.Clone(f.proven[mode]), func(p path) bool { return omits(p.kind) })
		if len(used.paths[mode]) > 0 {
			used.modes = append(used.modes, mode)
		}
	}
	if len(used.modes) == 0 {
		used.modes = []string{""}
	}
	return &used
}

// list joins names for a sentence.
func list(names []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
}
