package rundir

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// newest returns the directory to which the link in root would point. CI artifacts and other copies lack the link.
func newest(root string) (string, error) {
	dirs := slices.DeleteFunc(dirsWith(root, "*/*", FileInfo, FileSeries, FileWindows), IsSimulatedSweep)
	if len(dirs) == 0 {
		return "", fs.ErrNotExist
	}
	return searchOf(lastCreated(dirs)), nil
}

// IsSimulatedSweep reports whether dir holds a sweep in raftnode's simulator. [Latest] passes over such a sweep,
// because it keeps no run that could be inspected.
func IsSimulatedSweep(dir string) bool {
	var info Info
	err := ReadBounded(filepath.Join(dir, FileSeries), "plan", MaxSteps, &info)
	return err == nil && info.Name == "sweep" && info.Environment == "sim"
}

// LaterSimulatedSweep returns the last sweep that [Latest] has passed over, or "".
func LaterSimulatedSweep(root string) string {
	dirs := dirsWith(root, "sweep/*", FileSeries)
	if len(dirs) == 0 {
		return ""
	}
	sweep := lastCreated(dirs)
	if !IsSimulatedSweep(sweep) {
		return ""
	}
	created := createdAt(sweep)
	if latest, err := Latest(root); err == nil && createdAt(latest).After(created) {
		return ""
	}
	link, err := os.Lstat(filepath.Join(root, latestName))
	if err == nil && !link.IsDir() && link.ModTime().After(created) { // an older test has been resumed
		return ""
	}
	return sweep
}

// dirsWith returns the directories below root that match a pattern, and have one of some files.
func dirsWith(root, pattern string, files ...string) (dirs []string) {
	for _, file := range files {
		paths, _ := fs.Glob(os.DirFS(root), pattern+"/"+file) // the patterns are well formed
		for _, path := range paths {
			dirs = append(dirs, filepath.Join(root, filepath.Dir(path)))
		}
	}
	return dirs
}

// lastCreated returns the youngest directory. Within a second, the suffix from MakeDirectory decides.
func lastCreated(dirs []string) string {
	return slices.MaxFunc(dirs, func(a, b string) int {
		timeA, timeB := createdAt(a), createdAt(b)
		nameA, nameB := filepath.Base(a), filepath.Base(b)
		return cmp.Or(cmp.Compare(timeA.Unix(), timeB.Unix()), cmp.Compare(len(nameA), len(nameB)),
			cmp.Compare(nameA, nameB), timeA.Compare(timeB))
	})
}

// createdAt returns the time in the name of a directory, or the start of its test if that is later. Merged shards
// have started long before their directory was created.
func createdAt(dir string) time.Time {
	stamp, _, _ := strings.Cut(filepath.Base(dir), "-")
	named, _ := time.Parse(nameLayout, stamp) // it may have been renamed
	info, err := LoadInfo(dir)
	if err != nil {
		_ = ReadBounded(filepath.Join(dir, FileSeries), "plan", MaxSteps, &info) // a soak has neither file
	}
	if info.Started.After(named) {
		return info.Started
	}
	return named
}

// searchOf returns the directory of the search in which the run in dir was one cluster, or else dir.
func searchOf(dir string) string {
	type cluster struct {
		Run string `json:"run"`
	}
	for _, other := range dirsWith(filepath.Dir(dir), "*", FileClusters) {
		var search struct {
			Clusters []cluster `json:"clusters"`
		}
		err := ReadBounded(filepath.Join(other, FileClusters), "clusters", MaxSteps, &search)
		if err == nil && slices.Contains(search.Clusters, cluster{filepath.Base(dir)}) {
			return other
		}
	}
	return dir
}
