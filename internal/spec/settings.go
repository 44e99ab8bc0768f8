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

// A Trait is a further property of a setting, which may have any number of them.
type Trait uint

// The traits.
const (
	Shape          Trait = 1 << iota // it is a part of the schedule, but depends on the system and not on a bug
	SetByRecipe                      // a recipe chooses it
	FixedTiming                      // only a fixed schedule can honor it
	NeedsProcess                     // it means nothing to a simulated node
	NeedsKeptRuns                    // it means nothing to a sweep in the simulator, which keeps no runs
	NeedsSimulator                   // it means nothing to real nodes
	Renewable                        // a resumed soak takes it from its new command line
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
	traits   Trait
}

// settings describes every flag of run, verify, soak, sweep and batch, and the guarantees that check takes.
var settings = map[string]setting{
	"system": {Program, path, "", 0},
	"binary": {Program, path, "", NeedsProcess},

	"consistency": {Configuration, consistency, "linearizable", 0},
	"isolation":   {Configuration, word, "strictserializable", 0},
	"node-flag":   {Configuration, repeated, "", NeedsProcess},
	"vary":        {Configuration, repeated, "", NeedsProcess},
	"reads":       {Configuration, word, "linearizable", NeedsProcess},
	"delivery":    {Configuration, word, "exactlyonce", 0},
	"ordering":    {Configuration, word, "fifo", 0},

	"containers":    {Conditions, list, "", 0},
	"lose-unsynced": {Conditions, toggle, "true", NeedsProcess},

	"context":   {Location, text, "", 0},
	"endpoints": {Location, repeated, "", Renewable},
	"hosts":     {Location, list, "", 0},
	"namespace": {Location, text, "", 0},
	"pods":      {Location, text, "", 0},
	"readers":   {Location, repeated, "", Renewable},

	"accept-risk":  {Access, list, "", Renewable},
	"action-log":   {Access, toggle, "false", 0},
	"disk-helper":  {Access, toggle, "false", 0},
	"helper-image": {Access, text, "", 0},
	"operator":     {Access, text, "", 0},
	"ptrace":       {Access, toggle, "false", 0},
	"service":      {Access, text, "", 0},

	"env": {Environment, word, "", 0},

	"api":               {Schedule, word, "", NeedsProcess},
	"concurrency":       {Schedule, number, "10", 0},
	"duration":          {Schedule, duration, "", 0},
	"faults":            {Schedule, text, "", SetByRecipe},
	"faults-file":       {Schedule, path, "", SetByRecipe},
	"interval":          {Schedule, duration, "", SetByRecipe | FixedTiming},
	"keys":              {Schedule, number, "10", 0},
	"like":              {Schedule, number, "0", NeedsSimulator},
	"max-leadership":    {Schedule, duration, "", 0},
	"mix":               {Schedule, word, "full", 0},
	"nodes":             {Schedule, number, "", Shape | SetByRecipe},
	"op-timeout":        {Schedule, duration, "1.5s", 0},
	"ops":               {Schedule, number, "", 0},
	"overlap":           {Schedule, toggle, "false", FixedTiming},
	"overtime":          {Schedule, duration, "", SetByRecipe},
	"rate":              {Schedule, number, "", 0},
	"recipe":            {Schedule, word, "", 0},
	"sessions":          {Schedule, toggle, "false", NeedsProcess},
	"stop-at-violation": {Schedule, toggle, "", 0},
	"store":             {Schedule, word, "memory", NeedsSimulator},
	"upgrade-to":        {Schedule, path, "", SetByRecipe},
	"value-size":        {Schedule, number, "0", NeedsProcess},
	"warm-up":           {Schedule, duration, "", 0},
	"window":            {Schedule, duration, "", SetByRecipe | FixedTiming},
	"workload":          {Schedule, word, "", Shape},

	"first": {Seed, number, "", 0},
	"seed":  {Seed, number, "", 0},

	"budget":       {Extent, duration, "", 0},
	"failed-first": {Extent, toggle, "false", NeedsKeptRuns},
	"profile":      {Extent, path, "", 0},
	"fit":          {Extent, toggle, "false", 0},
	"run":          {Extent, text, "", 0},
	"seeds":        {Extent, number, "", 0},

	"keep-going": {Effort, toggle, "", 0},
	"workers":    {Effort, number, "", 0},

	"known": {Checks, path, "", NeedsKeptRuns | Renewable},
	"only":  {Checks, word, "", NeedsSimulator},

	"json":    {Output, toggle, "false", Renewable},
	"name":    {Output, text, "", 0},
	"results": {Output, path, "", Renewable},
	"verbose": {Output, toggle, "false", Renewable},
	"write":   {Output, path, "", NeedsKeptRuns},

	"assignment": {Invocation, path, "", 0},
	"dry-run":    {Invocation, toggle, "false", 0},
	"minimize":   {Invocation, toggle, "false", 0},
	"print":      {Invocation, toggle, "false", 0},
	"resume":     {Invocation, text, "", Renewable},
	"shard":      {Invocation, text, "", 0},
}

// RoleOf returns the role of a setting, or 0 if there is no such setting.
func RoleOf(name string) Role { return settings[name].role }

// is reports whether a setting has one of some roles. One that another release has stored may affect the schedule.
func is(name string, roles Role) bool { return cmp.Or(RoleOf(name), Schedule)&roles != 0 }

// Name returns the name of a flag, given any of its spellings without the dashes.
func Name(typed string) string {
	return strings.ReplaceAll(strings.ToLower(typed), "_", "-")
}
