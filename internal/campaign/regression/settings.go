package regression

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"coup/cluster"
	"coup/internal/format"
	"coup/internal/run/runner"
	"coup/internal/secret"
	"coup/internal/spec"
	"coup/nemesis/script"
	"coup/workload"
)

// bind returns the settings that a file may have, as flags that change o. They describe the test. A file never says
// which program to run, where to run it, or what coup may do there.
func bind(o *runner.Options) *flag.FlagSet {
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	flags.DurationVar(&o.Duration, "duration", o.Duration, "")
	flags.IntVar(&o.Nodes, "nodes", o.Nodes, "")
	flags.StringVar(&o.Workload, "workload", o.Workload, "")
	flags.StringVar(&o.Mix, "mix", o.Mix, "")
	flags.Float64Var(&o.Rate, "rate", o.Rate, "")
	flags.IntVar(&o.Concurrency, "concurrency", o.Concurrency, "")
	flags.IntVar(&o.Keys, "keys", o.Keys, "")
	flags.IntVar(&o.ValueSize, "value-size", o.ValueSize, "")
	flags.DurationVar(&o.OpTimeout, "op-timeout", o.OpTimeout, "")
	flags.StringVar(&o.API, "api", o.API, "")
	flags.StringVar(&o.Reads, "reads", o.Reads, "")
	flags.BoolVar(&o.Sessions, "sessions", o.Sessions, "")
	flags.BoolVar(&o.ActionLog, "action-log", o.ActionLog, "")
	flags.StringVar(&o.Store, "store", o.Store, "")
	flags.StringVar(&o.Consistency, "consistency", o.Consistency, "")
	flags.StringVar(&o.Isolation, "isolation", o.Isolation, "")
	flags.Func("lose-unsynced", "", func(value string) error { return setUnsynced(o, value) })
	flags.Func("node-flag", "", func(value string) error {
		o.NodeFlags = append(slices.Clip(o.NodeFlags), value)
		return nil
	})
	flags.Func("vary", "", func(choice string) error {
		o.Vary = append(slices.Clip(o.Vary), choice)
		return nil
	})
	return flags
}

const posix = "posix"

func setUnsynced(o *runner.Options, value string) error {
	if !slices.Contains([]string{"true", "false", cluster.Ext4, cluster.XFS, posix}, value) {
		return errors.New("use true, false, ext4, xfs or posix")
	}
	o.LoseUnsynced = value != "false"
	o.PosixNames = value == posix
	o.FileSystem = ""
	if value == cluster.Ext4 || value == cluster.XFS {
		o.FileSystem = value
	}
	return nil
}

// SettingsOf returns the settings with which a script is played as in a run with the given options.
func SettingsOf(o runner.Options, s script.Script) spec.Spec {
	allowed := bind(new(runner.Options))
	o.Vary = o.Choices()
	settings := o.Description(nil).For()
	for _, name := range settings.Names() {
		if allowed.Lookup(name) == nil || name == "duration" || name == "rate" && o.Bursts {
			settings = settings.Unset(name) // a fixed rate would override the loads of the script
		}
	}
	// The defaults of these depend on the system, or on the command.
	settings = settings.With("nodes", o.Nodes).With("workload", cmp.Or(o.Workload, workload.Default))
	if o.Environment == "sim" {
		return settings.Lacking(spec.NeedsProcess)
	}
	if o.Consistency != "" {
		settings = settings.With("consistency", o.Consistency)
	}
	if o.Isolation != "" {
		settings = settings.With("isolation", o.Isolation)
	}
	if o.Mix == "" {
		settings = settings.With("mix", runner.BasicMix)
	}
	// A machine that cannot cut the power then refuses the test, instead of passing it.
	if s.Has(script.Crashes...) {
		settings = settings.With("lose-unsynced", unsyncedOf(o))
	}
	return settings
}

func unsyncedOf(o runner.Options) string {
	switch {
	case !o.LoseUnsynced:
		return "false"
	case o.PosixNames:
		return posix
	}
	return cmp.Or(o.FileSystem, "true")
}

// Each calls set with every value of the file's settings, until it returns an error.
func (f File) Each(set func(name, value string) error) error {
	for _, word := range f.Settings.Flags() {
		name, value, _ := strings.Cut(strings.TrimPrefix(word, "--"), "=")
		if err := set(name, value); err != nil {
			return fmt.Errorf("%s: --%s: %w", f.Path, name, err)
		}
	}
	return nil
}

// Apply changes options to the file's settings.
func (f File) Apply(o *runner.Options) error { return f.Each(bind(o).Set) }

// settings returns the value of the line that setSettings reads.
func (f File) settings() string {
	words := []string{"--duration=" + format.Short(f.Lasts())}
	for _, word := range f.Settings.Flags() {
		name, value, _ := strings.Cut(word, "=")
		if value = secret.Named(value); !plainValue.MatchString(value) {
			value = strconv.QuoteToASCII(value)
		}
		words = append(words, name+"="+value)
	}
	return strings.Join(words, " ")
}

var (
	plainValue = regexp.MustCompile(`^[!#-~]+$`) // ASCII without spaces and quotation marks
	settingAt  = regexp.MustCompile(`^--([a-z-]+)=("(?:[^"\\]|\\.)*"|[^"\s]\S*)(?:\s+|$)`)
)

func (f *File) setSettings(text string) error {
	var words []string
	for text != "" {
		match := settingAt.FindStringSubmatch(text)
		if match == nil {
			return fmt.Errorf("cannot read %q: write each setting as in --nodes=3", strings.Fields(text)[0])
		}
		name, value := match[1], match[2]
		if strings.HasPrefix(value, `"`) {
			unquoted, err := strconv.Unquote(value)
			if err != nil {
				return fmt.Errorf("--%s: cannot read %s: %w", name, value, err)
			}
			value = unquoted
		}
		if err := checkSetting(name, value); err != nil {
			return err
		}
		words = append(words, "--"+name+"="+value)
		text = text[len(match[0]):]
	}
	all := spec.Parse(words)
	f.Duration = all.Duration("duration")
	f.Settings = all.Unset("duration")
	return nil
}

// checkSetting returns an error if a setting is invalid by itself.
func checkSetting(name, value string) error {
	o := runner.Defaults()
	flags := bind(&o)
	if flags.Lookup(name) == nil {
		var names []string
		flags.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
		return fmt.Errorf("a script cannot set --%s: use %s", name, strings.Join(names, ", "))
	}
	if err := flags.Set(name, value); err != nil {
		return fmt.Errorf("--%s: cannot read %q: %w", name, value, err)
	}
	return o.Validate(nil)
}
