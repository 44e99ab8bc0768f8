// Package version reports which source a program was built from. It imports no other package of this project.
package version

import (
	"debug/buildinfo"
	"reflect"
	"runtime/debug"
	"strings"
)

// stamp overrides the version in the build information. Set it with:
//
//	-ldflags "-X coup/internal/version.stamp=1.2"
var stamp string

// Self returns this program's version: the stamp, the module version or the commit, in that order, or "devel" if none
// was recorded.
func Self() string {
	if stamp != "" {
		return stamp
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	return of(info)
}

// File returns the version of the Go program at path, or "unknown" if it has no build information. It cannot see a
// stamp.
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
