package soak

import (
	"slices"

	"coup/internal/present/archive"
)

// List returns the directories of all soaks in a results directory, newest first.
func List(results string) (dirs []string, err error) {
	runs, err := archive.List(results)
	for _, r := range runs {
		if Exists(r.Dir) {
			dirs = append(dirs, r.Dir)
		}
	}
	return dirs, err
}

// Latest returns the directory of the newest soak that was started with the given arguments, or "" if there is none.
func Latest(results string, arguments []string) (string, error) {
	dirs, err := List(results)
	if err != nil {
		return "", err
	}
	for _, dir := range dirs {
		info, _, err := Recorded(dir)
		if err == nil && len(info.Command) > 0 && slices.Equal(info.Command[1:], arguments) {
			return dir, nil
		}
	}
	return "", nil
}
