package migrate

import (
	"regexp"
	"slices"
	"strings"

	"coup/internal/plaintext"
	"coup/nemesis/faultlist"
)

// renamedFlags maps the former names of coup's flags to today's.
var renamedFlags = map[string]string{"max-reign": "max-leadership", "out": "output", "raftnode": "binary"}

// currentArguments returns a stored command line of coup in today's flags and fault names. It may start with the
// program's name. Words that need no change stay as they are.
func currentArguments(stored []string) []string { return argumentsOf("", stored) }

// argumentsOf is like currentArguments, for a run that tested a system unless its command line names another.
func argumentsOf(tested string, stored []string) []string {
	words := slices.Clone(stored)
	flags := flagsIn(words)
	values := map[string]string{"system": tested}
	for _, f := range flags {
		values[f.name] = f.value()
	}
	system := values["system"]
	inFile := ""
	if _, onEndpoints := values["endpoints"]; !onEndpoints {
		inFile = faultsInFile(values["faults-file"])
	}
	for _, f := range flags {
		if name, renamed := renamedFlags[f.name]; renamed {
			f.rename(name)
		}
		switch name := f.name; {
		case inFile != "" && (name == "faults-file" || name == "faults"):
			f.rename("faults")
			f.set(faultList(system, inFile))
		case name == "faults":
			f.set(faultList(system, f.value()))
		case name == "recipe":
			f.set(currentFaultName(f.value()))
		case name == "node-flag":
			f.set(nodeFlag(system, f.value()))
		case name == "consistency", name == "reads":
			f.set(currentConsistency(f.value()))
		case name == "jobs" && slices.Contains(words[:min(2, len(words))], "bisect"):
			f.rename("workers")
		}
	}
	return words
}

// currentShellLine is like currentArguments, for a command line that was stored as one text, such as the one that
// repeats a run.
func currentShellLine(stored string) string {
	return strings.Join(currentArguments(strings.Split(stored, " ")), " ")
}

// resolveFaultsFile replaces --faults-file in the command line of a run with the faults that the run has read from it,
// since the file may have changed or be gone. Its command to repeat it has those.
func resolveFaultsFile(info jsonObject) {
	words := stringsAt(info, "command")
	resolved := flagsIn(strings.Fields(valueAt[string](info, "options", "repeat")))
	faults := slices.IndexFunc(resolved, func(f flag) bool { return f.name == "faults" })
	if faults < 0 || slices.ContainsFunc(resolved, func(f flag) bool { return f.name == "endpoints" }) {
		return
	}
	for _, f := range flagsIn(words) {
		if f.name == "faults-file" {
			f.rename("faults")
			f.set(strings.Trim(resolved[faults].value(), "'"))
		}
	}
	command := valueAt[[]any](info, "command")
	for i, word := range words {
		command[i] = word
	}
}

// faultsInFile returns the selection in a faults file as a value of --faults. It returns "" if the file is gone.
// The flag then stays, and a command that is given it says what to use instead.
func faultsInFile(path string) string {
	if path == "" {
		return ""
	}
	text, err := plaintext.ReadConfig(path)
	if err != nil {
		return ""
	}
	list, _ := faultlist.ReadFile(text)
	return list
}

// A flag is a view of one flag in a command line.
type flag struct {
	name  string   // without the dashes, in lower case
	words []string // --name=value, or --name and the next word
}

// flagsIn returns the flags in a command line. Changing them changes words.
func flagsIn(words []string) (flags []flag) {
	for i := 0; i < len(words); i++ {
		text, isFlag := strings.CutPrefix(words[i], "--")
		if !isFlag {
			continue
		}
		typed, _, joined := strings.Cut(text, "=")
		f := flag{name: strings.ReplaceAll(strings.ToLower(typed), "_", "-"), words: words[i : i+1]}
		if !joined && i+1 < len(words) && (f.name == "node-flag" || !strings.HasPrefix(words[i+1], "--")) {
			f.words = words[i : i+2]
			i++
		}
		flags = append(flags, f)
	}
	return flags
}

func (f flag) value() string {
	if len(f.words) == 2 {
		return f.words[1]
	}
	_, value, _ := strings.Cut(f.words[0], "=")
	return value
}

func (f flag) set(value string) {
	last := len(f.words) - 1
	f.words[last] = strings.TrimSuffix(f.words[last], f.value()) + value
}

func (f flag) rename(name string) {
	typed, _, _ := strings.Cut(f.words[0], "=")
	f.words[0] = "--" + name + f.words[0][len(typed):]
}

// aimedAtLeader matches an item such as kill=leader, which is now written kill-leader.
var aimedAtLeader = regexp.MustCompile(`^([ ']*(?i:kill|pause|isolate)) *= *leader *([:'].*)?$`)

// namedConditions matches an item such as combination=lagging+restarted.
var namedConditions = regexp.MustCompile(`^([ ']*(?i:combination)) *=[^:']*`)

// withoutConditions removes the value of that item. Its random scripts have such conditions among others.
func withoutConditions(item string) string { return namedConditions.ReplaceAllString(item, "$1") }

// faultList converts the value of --faults.
func faultList(system, stored string) string {
	items := strings.Split(stored, ",")
	for i, item := range items {
		if _, name, _ := splitItem(item); isRaftnodeSystem(system) || name == "rest" { // every system had that group
			item = currentFaultName(item)
		}
		items[i] = aimedAtLeader.ReplaceAllString(withoutConditions(item), "${1}-leader${2}")
	}
	return strings.Join(items, ",")
}

// nodeFlag converts one of the additional arguments of raftnode. Those of other systems stay as they are.
func nodeFlag(system, stored string) string {
	if !isRaftnodeSystem(system) {
		return stored
	}
	if value, found := strings.CutPrefix(stored, "--at-max-reign"); found {
		stored = "--at-max-leader-ticks" + value
	}
	switch stored {
	case "abdicate":
		return "step-down"
	case "--at-max-leader-ticks=abdicate":
		return "--at-max-leader-ticks=step-down"
	}
	return stored
}
