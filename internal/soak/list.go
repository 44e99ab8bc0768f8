package soak

import "coup/internal/archive"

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
