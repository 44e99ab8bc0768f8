package file

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"coup/internal/plaintext"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/declaration"
	"coup/systems/findings"
)

// Warnings returns a sentence for each part of the system file, or of the client's declaration, that is valid but
// probably a mistake. The declaration is known only after Check.
func (s *System) Warnings() []string {
	known := slices.Concat(s.placeholders(), slices.Collect(maps.Keys(s.Service)))
	warnings := s.tableWarnings(reflect.ValueOf(s.description), "", nil, known)
	warnings = slices.Concat(warnings, s.ineffectiveKeys(), systems.DeclarationWarnings(s.declared))
	if slices.ContainsFunc(s.Broken, func(text string) bool { return strings.TrimSpace(text) == "" }) {
		warnings = append(warnings, "In the system file, broken has a blank text, which matches ordinary log lines.")
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// ineffectiveKeys returns a warning for each declaration that cannot apply to any run. It ignores inherited ones, which
// serve the file that has them.
func (s *System) ineffectiveKeys() (warnings []string) {
	warn := func(format string, arguments ...any) {
		warnings = append(warnings, "In the system file, "+fmt.Sprintf(format, arguments...))
	}
	for _, text := range s.repeated {
		warn("%s", text)
	}
	for _, text := range s.ofFaultsFile {
		warnings = append(warnings, "In the faults file, "+text)
	}
	listed := s.description.Workloads
	for key, value := range map[string]string{"isolation": s.own.Isolation, "consistency": s.own.Consistency,
		"delivery": s.own.Delivery, "ordering": s.own.Ordering} {
		if value != "" && !slices.ContainsFunc(listed, func(name string) bool { return declaration.Applies(key, name) }) {
			warn("%s has no effect, because it applies to none of the workloads (%s).", key, strings.Join(listed, ", "))
		}
	}
	for name := range s.own.Maintenance {
		m, kept := s.Maintenance[name]
		unlisted := nemesis.Without(m.Workloads, listed...)
		switch {
		case !kept:
			warn("maintenance.%s is ignored with --endpoints, because its command is meant to run in a node.", name)
		case len(unlisted) > 0 && (len(unlisted) == len(m.Workloads) || s.own.Workloads == nil):
			warn("maintenance.%s is for workloads that the system does not list (%s). If workloads is meant for the "+
				"whole system, move it above the first table.", name, strings.Join(unlisted, ", "))
		case s.nodes > 0 && m.MinNodes > s.nodes:
			warn("maintenance.%s can never run, because min_nodes is %d and nodes is %d.", name, m.MinNodes, s.nodes)
		}
	}
	for name := range s.own.Fault {
		if _, kept := s.Fault[name]; !kept {
			warn("fault.%s is ignored with --endpoints, because its commands are meant to run in a node.", name)
		}
	}
	if s.description.Version == "" && len(s.Packages) == 0 &&
		slices.ContainsFunc(s.own.Known, func(e findings.Entry) bool { return len(e.Versions) > 0 }) {
		warn("versions does not limit a known failure, because neither version nor packages is set.")
	}
	if s.SQL != nil {
		if _, err := plaintext.ParseDuration(s.SQL.Ready); err == nil {
			warn("ready is below [sql], where it is a query. If it is meant as the time for a start, move it up.")
		}
	}
	return warnings
}

// tableWarnings returns the warnings for a table and all tables below it. It walks the description by reflection, so
// that a new table cannot be forgotten. parents are the types of the enclosing tables.
func (s *System) tableWarnings(table reflect.Value, path string, parents []reflect.Type, known []string) []string {
	var warnings []string
	switch table = reflect.Indirect(table); table.Kind() {
	case reflect.Struct:
		parents = append(slices.Clip(parents), table.Type())
		for field, value := range table.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
			warnings = append(warnings, s.tableWarnings(value, strings.TrimPrefix(path+"."+name, "."), parents, known)...)
		}
	case reflect.Map:
		for key, value := range table.Seq2() {
			if value.Kind() == reflect.Struct {
				warnings = append(warnings, s.tableWarnings(value, path+"."+key.String(), parents, known)...)
				continue
			}
			// A table that takes any key also takes a setting that was appended to the file.
			isSetting := func(t reflect.Type) bool { return plaintext.HasKey(t, key.String()) }
			takesAny := path != "max_growth" // validateGrowth has checked those keys
			if takesAny && slices.ContainsFunc(parents, isSetting) && !s.refersTo(path, key.String()) {
				warnings = append(warnings, fmt.Sprintf(
					"In the system file, %s is below [%s] and belongs to that table. If it is meant as a setting, move it up.",
					key, path))
			}
			where := fmt.Sprintf("%s.%q", path, key)
			if path == "program" {
				warnings = append(warnings, s.tableWarnings(value, where, parents, []string{"program", "version"})...)
			} else {
				warnings = append(warnings, s.tableWarnings(value, where, parents, known)...)
			}
		}
	case reflect.Slice:
		for _, word := range table.Seq2() {
			warnings = append(warnings, s.tableWarnings(word, path, parents, known)...)
		}
	case reflect.String:
		warnings = placeholderWarnings(table.String(), path, known)
	}
	return warnings
}

// refersTo reports whether a command uses the program or the file with a name in the table at path.
func (s *System) refersTo(path, name string) bool {
	words := slices.Concat(s.Start, s.Client, []string{s.Server}, s.Formation.words())
	words = slices.AppendSeq(words, maps.Values(s.Environment))
	for _, service := range s.Service {
		words = append(words, service.Start...)
	}
	if s.Membership != nil {
		words = append(words, s.Membership.Join...)
	}
	if path == "program" {
		return slices.Contains(words, name)
	}
	return strings.HasSuffix(path, "files") &&
		slices.ContainsFunc(words, func(word string) bool { return strings.Contains(word, "{files}/"+name) })
}

// expandedKeys matches the paths of the keys in whose values coup replaces placeholders.
var expandedKeys = regexp.MustCompile(
	`^(start|peers?|environment|files|formation|membership|service|fault|maintenance|program)\b`)

// loosePlaceholder also matches what only resembles a placeholder, such as {Data}, {node_id} and { port }.
var loosePlaceholder = regexp.MustCompile(`\{ ?([A-Za-z][A-Za-z_-]*) ?\}`)

// placeholderWarnings returns a warning for each mistyped placeholder in the value of the key at path. Configuration
// files and scripts have braces of their own, so an unknown placeholder is not always an error.
func placeholderWarnings(text, path string, known []string) (warnings []string) {
	for _, at := range loosePlaceholder.FindAllStringSubmatchIndex(text, -1) {
		whole, word := text[at[0]:at[1]], text[at[2]:at[3]]
		exact, meant := placeholder.MatchString(whole), plaintext.DidYouMean(word, known)
		replaced := exact && slices.Contains(known, word)
		afterDollar := strings.HasSuffix(text[:at[0]], "$")
		switch {
		case replaced && afterDollar && !slices.Contains(braces, whole) && expandedKeys.MatchString(path):
			warnings = append(warnings, fmt.Sprintf("In the system file, $%[1]s in %[2]s becomes a dollar sign and the "+
				"value of the placeholder %[1]s. Remove the dollar sign or, for a shell variable, write $%[3]s or "+
				"${lbrace}%[3]s}.", whole, path, word))
		case replaced, afterDollar, whole == versionPlaceholder:
		case meant != "" || exact && strings.Contains(path, "files."):
			warnings = append(warnings, fmt.Sprintf("In the system file, %s in %s is not a placeholder and is left as it is%s",
				whole, path, cmp.Or(meant, ".")))
		}
	}
	return warnings
}
