package nodelog

import (
	"archive/tar"
	"io"
	"path"
)

// IsRequired reports whether a file is named like a log, and none of the optional patterns matches it.
func IsRequired(name string, optional []string) bool {
	return isLogName(name) && !isOptional(optional, name)
}

// FindUnread returns the name of the first log file with messages in a tar archive of a node's files, or "" if there is
// none. It is for nodes that no Recorder can watch. parent is the directory to which the archive's names are relative.
func FindUnread(archive io.Reader, parent string, optional []string) (string, error) {
	files := tar.NewReader(archive)
	for {
		header, err := files.Next()
		if err == io.EOF {
			return "", nil
		}
		if err != nil {
			return "", err
		}
		name := path.Join(parent, header.Name)
		if header.Typeflag != tar.TypeReg || !IsRequired(name, optional) {
			continue
		}
		raw, err := io.ReadAll(io.LimitReader(files, chunkBytes))
		if err != nil {
			return "", err
		}
		head := raw[:min(len(raw), headBytes)]
		if text, _ := decode(head, raw); holdsText(head, text) && IsMessage(string(text)) {
			return name, nil
		}
	}
}

// Unread records the loss of a log file that FindUnread has found. dir is the directory of its node.
func Unread(dir, name string) {
	Lost(dir, "only root on the Docker host can follow %s. Run coup with sudo, or log to standard output. %s", name,
		optionalAdvice)
}
