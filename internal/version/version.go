// Package version reports which source a program was built from. It imports no other package of this project.
package version

import (
	"debug/buildinfo"
	"reflect"
	"regexp"
	"runtime/debug"
	"strings"
)

// Number is the version of this source. CHANGELOG.md has a section for each one.
const Number = "0.10.0"

// stamp overrides the whole version. Set it with:
//
//	-ldflags "-X coup/internal/version.stamp=1.2"
var stamp string

// Self returns this program's version, followed by the commit if the build recorded one, as in 0.9.0+df6e4385cc36.
func Self() string {
	if stamp != "" {
		return stamp
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = new(debug.BuildInfo)
	}
	return withCommit(Number, info)
}

// pseudoVersion matches the end of a module version that names a commit.
var pseudoVersion = regexp.MustCompile(`\d{14}-([\da-f]{12})$`)

// withCommit appends the commit of this module to a version. In a user's program, the main module has another commit.
func withCommit(version string, info *debug.BuildInfo) string {
	var commit, dirty string
	for _, module := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m := pseudoVersion.FindStringSubmatch(module.Version); m != nil && module.Path == Module && module.Replace == nil {
			commit = m[1]
		}
	}
	for _, setting := range info.Settings {
		switch {
		case info.Main.Path != Module:
		case setting.Key == "vcs.revision":
			commit = setting.Value[:min(len(setting.Value), 12)]
		case setting.Key == "vcs.modified" && setting.Value == "true":
			dirty = ".dirty"
		}
	}
	if commit == "" {
		return version
	}
	return version + "+" + commit + dirty
}

// File returns the version of the Go program at path, or "unknown" if it has no build information. It cannot see a
// stamp or Number.
func File(path string) string {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return "unknown"
	}
	return of(info)
}

func of(info *debug.BuildInfo) string {
	if info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	for _, setting := range info.Settings {
		if setting.Key == "vcs.revision" {
			return setting.Value
		}
	}
	return "devel"
}

// Stamp is the name of the variable that the linker's -X flag sets to give a program a version.
var Stamp = reflect.TypeFor[here]().PkgPath() + ".stamp"

// Module is this module's path. It is coup, unless the module was copied to a path that the go command can fetch.
var Module = strings.TrimSuffix(reflect.TypeFor[here]().PkgPath(), "/internal/version")

type here struct{}
