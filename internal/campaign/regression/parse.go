package regression

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"coup/internal/plaintext"
	"coup/nemesis/script"
)

// marker begins the lines of the header.
const marker = "#:"

// read reads a test. An error names the file and the line.
func read(path string) (File, error) {
	text, err := plaintext.ReadConfig(path)
	if err != nil {
		return File{}, err
	}
	if text, err = plaintext.Decode(text); err != nil {
		return File{}, fmt.Errorf("%s: %w", path, err)
	}
	f, err := parse(string(text))
	if err != nil {
		return File{}, fmt.Errorf("%s: %w", path, err)
	}
	f.Path = path
	return f, nil
}

// parse parses the text of a test. The header is optional, and a comment in the first line is the title.
func parse(text string) (f File, err error) {
	var keys []string
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		entry, inHeader := strings.CutPrefix(line, marker)
		if !inHeader {
			if title, isComment := strings.CutPrefix(line, "#"); isComment && i == 0 {
				f.Title = strings.TrimSpace(title)
			}
			continue
		}
		entry = strings.TrimSpace(entry)
		key, value := entry, ""
		if end := strings.IndexFunc(entry, unicode.IsSpace); end >= 0 {
			key, value = entry[:end], entry[end:]
		}
		if err := f.set(key, strings.TrimSpace(value), keys); err != nil {
			return File{}, fmt.Errorf("line %d: %w", i+1, err)
		}
		keys = append(keys, key)
	}
	f.Script, err = script.Parse(text)
	return f, err
}

// set applies one line of the header. earlier has the keys before it.
func (f *File) set(key, value string, earlier []string) error {
	if len(earlier) == 0 && key != "version" {
		return fmt.Errorf("the header must begin with %q", fmt.Sprint(marker, " version ", Version))
	}
	if slices.Contains(earlier, key) {
		return fmt.Errorf("the header has two lines with %s: keep one", key)
	}
	switch key {
	case "version":
		return checkVersion(value)
	case "signature":
		f.Signature = value
	case "failed":
		return f.setFailed(value)
	case "system":
		f.System = value
	case "settings":
		return f.setSettings(value)
	default:
		return fmt.Errorf("the header has no key %q: use signature, failed, system or settings", key)
	}
	return nil
}

func checkVersion(value string) error {
	version, err := strconv.Atoi(value)
	if err != nil || version < 1 {
		return fmt.Errorf("%q is not a version: use %d", value, Version)
	}
	if version > Version {
		return fmt.Errorf("version %d needs a later release of coup: this one reads version %d", version, Version)
	}
	return nil
}

var failedPattern = regexp.MustCompile(`^(\d{1,6}) of (\d{1,6}) tries(?: on build (\S+))?(?: at commit (\S+))?$`)

func (f *File) setFailed(value string) error {
	match := failedPattern.FindStringSubmatch(strings.Join(strings.Fields(value), " "))
	if match == nil {
		return fmt.Errorf(`cannot read %q: write it as in "4 of 5 tries on build ID at commit ID"`, value)
	}
	f.Failed, _ = strconv.Atoi(match[1]) // the pattern allows only small numbers
	f.Tries, _ = strconv.Atoi(match[2])
	f.Build = match[3]
	f.Commit = match[4]
	if f.Failed > f.Tries {
		return errors.New("there are more failures than tries")
	}
	return nil
}
