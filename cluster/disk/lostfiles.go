package disk

import (
	"cmp"
	"slices"

	"coup/cluster"
)

// A FileChange compares a file or directory before and after a power loss.
type FileChange struct {
	// PathBefore and Path are relative to the data directory, and empty if the file has no name.
	PathBefore, Path string
	SizeBefore, Size int64
	// LostWrites and KeptWrites report whether some unsynced data within Size was lost, and whether some survived.
	LostWrites, KeptWrites bool
	// Zeroed means that the lost writes have left zeros, and no earlier content.
	Zeroed bool
	// Changed is the time of the program's last change of the file, on any clock.
	Changed uint64
}

// ListLostFiles adds the effects of a power loss on files to lost, starting with the file that was changed last.
func ListLostFiles(lost *cluster.LostData, files []FileChange) {
	slices.SortFunc(files, func(a, b FileChange) int {
		return cmp.Or(cmp.Compare(b.Changed, a.Changed), cmp.Compare(b.PathBefore, a.PathBefore),
			cmp.Compare(a.Path, b.Path))
	})
	removed, restored := map[string]FileChange{}, map[string]FileChange{}
	for _, f := range files {
		if f.Path == "" {
			removed[f.PathBefore] = f
		} else if f.PathBefore == "" {
			restored[f.Path] = f
		}
	}
	for _, f := range files {
		switch old := restored[f.PathBefore]; {
		case f.Path == f.PathBefore:
		case f.PathBefore == "" && removed[f.Path].PathBefore != "": // the next case reports both files
		case f.Path == "" && old.Path != "":
			lost.AddFile(cluster.LostFile{Path: old.Path, Outcome: cluster.FileReverted, SizeBefore: f.SizeBefore,
				Size: old.Size})
		case f.Path == "":
			lost.AddFile(cluster.LostFile{Path: f.PathBefore, Outcome: cluster.FileRemoved, SizeBefore: f.SizeBefore})
		case f.PathBefore == "":
			lost.AddFile(cluster.LostFile{Path: f.Path, Outcome: cluster.FileRestored, Size: f.Size})
		default:
			lost.AddFile(cluster.LostFile{Path: f.PathBefore, Outcome: cluster.FileRenameUndone, Now: f.Path})
		}
		if outcome := f.content(); outcome != "" && f.Path != "" {
			lost.AddFile(cluster.LostFile{Path: cmp.Or(f.PathBefore, f.Path), Outcome: outcome, SizeBefore: f.SizeBefore,
				Size: f.Size})
		}
	}
}

// content returns what became of the file's content, or "" if it is unchanged.
func (f FileChange) content() cluster.FileOutcome {
	switch {
	case f.Size == 0 && f.SizeBefore > 0:
		return cluster.FileEmptied
	case f.LostWrites && f.KeptWrites:
		return cluster.FileTorn
	case f.LostWrites && f.Zeroed:
		return cluster.FileZeroed
	case f.LostWrites || f.Size > f.SizeBefore:
		return cluster.FileReverted
	case f.Size < f.SizeBefore:
		return cluster.FileTruncated
	}
	return ""
}
