package spec

import (
	"cmp"
	"strings"
)

// A Role says what a setting decides. Roles can be combined with |.
type Role uint

// The roles. Each setting has exactly one.
const (
	Program       Role = 1 << iota // the system under test, and its version
	Configuration                  // how the system behaves, and what it guarantees
	Conditions                     // other properties of its nodes that a recorded run keeps
	Location                       // the existing nodes or machines that it runs on
	Access                         // what coup may do to reach and observe the nodes
	Environment                    // the kind of place where the nodes run
	Schedule                       // the workload and the faults that a seed stands for
	Seed                           // the random choices
	Extent                         // how many seeds or cells there are
	Effort                         // how many clusters run at once, and whether a failure ends the test
	Checks                         // which failures count
	Output                         // where and how the result is reported
	Invocation                     // what one execution of the command does, such as a dry run or one shard
)

const (
	// Subject has the roles that identify what is tested.
	Subject = Program | Configuration | Conditions | Location
	// Replayed has the roles that a replay takes from its own command line, and not from the recorded run.
	Replayed = Program | Location | Access
)

// A kind is the type of a setting's value.
type kind int

const (
	text kind = iota
	word      // one of a fixed set, in any case and with any separators
	number
	duration
	path
	consistency
	toggle   // needs no value
	list     // separated by commas
	repeated // one flag for each value
)

type setting struct {
	role Role
	kind kind
	// standard is the value that means the same as omitting the setting, in its canonical form.
	standard string
}

// settings describes every flag of run, verify, soak, sweep and batch.
var settings = map[string]setting{
	"system": {Program, path, ""},
	"binary": {Program, path, ""},

	"consistency": {Configuration, consistency, "linearizable"},
	"isolation":   {Configuration, word, "strictserializable"},
	"node-flag":   {Configuration, repeated, ""},
	"reads":       {Configuration, word, "linearizable"},

	"containers":    {Conditions, list, ""},
	"lose-unsynced": {Conditions, toggle, "true"},

	"context":   {Location, text, ""},
	"endpoints": {Location, repeated, ""},
	"hosts":     {Location, list, ""},
	"namespace": {Location, text, ""},
	"pods":      {Location, text, ""},
	"readers":   {Location, repeated, ""},

	"accept-risk":  {Access, list, ""},
	"action-log":   {Access, toggle, "false"},
	"disk-helper":  {Access, toggle, "false"},
	"helper-image": {Access, text, ""},
	"operator":     {Access, text, ""},
	"ptrace":       {Access, toggle, "false"},
	"service":      {Access, text, ""},

	"env": {Environment, word, ""},

	"api":               {Schedule, word, ""},
	"concurrency":       {Schedule, number, "10"},
	"duration":          {Schedule, duration, ""},
	"faults":            {Schedule, text, ""},
	"faults-file":       {Schedule, path, ""},
	"interval":          {Schedule, duration, ""},
	"keys":              {Schedule, number, "10"},
	"like":              {Schedule, number, "0"},
	"max-leadership":    {Schedule, duration, ""},
	"max-reign":         {Schedule, duration, ""},
	"mix":               {Schedule, word, "full"},
	"nodes":             {Schedule, number, ""},
	"op-timeout":        {Schedule, duration, "1.5s"},
	"ops":               {Schedule, number, ""},
	"overlap":           {Schedule, toggle, "false"},
	"overtime":          {Schedule, duration, ""},
	"rate":              {Schedule, number, ""},
	"recipe":            {Schedule, word, ""},
	"sessions":          {Schedule, toggle, "false"},
	"stop-at-violation": {Schedule, toggle, ""},
	"store":             {Schedule, word, "memory"},
	"upgrade-to":        {Schedule, path, ""},
	"value-size":        {Schedule, number, "0"},
	"warm-up":           {Schedule, duration, ""},
	"window":            {Schedule, duration, ""},
	"workload":          {Schedule, word, ""},

	"first": {Seed, number, ""},
	"seed":  {Seed, number, ""},

	"budget":       {Extent, duration, ""},
	"failed-first": {Extent, toggle, "false"},
	"profile":      {Extent, path, ""},
	"run":          {Extent, text, ""},
	"seeds":        {Extent, number, ""},

	"keep-going": {Effort, toggle, ""},
	"workers":    {Effort, number, ""},

	"known": {Checks, path, ""},
	"only":  {Checks, word, ""},

	"json":    {Output, toggle, "false"},
	"name":    {Output, text, ""},
	"results": {Output, path, ""},
	"verbose": {Output, toggle, "false"},
	"write":   {Output, path, ""},

	"assignment": {Invocation, path, ""},
	"dry-run":    {Invocation, toggle, "false"},
	"minimize":   {Invocation, toggle, "false"},
	"print":      {Invocation, toggle, "false"},
	"resume":     {Invocation, text, ""},
	"shard":      {Invocation, text, ""},
}

// RoleOf returns the role of a setting, or 0 if there is no such setting.
func RoleOf(name string) Role { return settings[name].role }

// is reports whether a setting has one of some roles. One that another release has stored may affect the schedule.
func is(name string, roles Role) bool { return cmp.Or(RoleOf(name), Schedule)&roles != 0 }

// aliases maps other names of flags to the names that help shows.
var aliases = map[string]string{"out": "output", "raftnode": "binary"}

// Name returns the name of a flag, given any of its spellings without the dashes.
func Name(typed string) string {
	name := strings.ReplaceAll(strings.ToLower(typed), "_", "-")
	return cmp.Or(aliases[name], name)
}
