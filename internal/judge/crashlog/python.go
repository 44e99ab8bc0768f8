package crashlog

import (
	"regexp"
	"slices"
	"strings"
)

var (
	pythonFrame = regexp.MustCompile(`File "(.*)", line \d+,? in (.*)$`)
	pythonError = regexp.MustCompile(`^(?:[\w<>]+\.)*(_?[A-Z]\w*|\w*error|timeout)(?:: ?(.*))?$`)
	pythonErrno = regexp.MustCompile(`^\[Errno -?\d+\] `)
	// pythonLibrary matches the standard library. An installed program is in a directory with a dash, like site-packages.
	pythonLibrary = regexp.MustCompile(`^<frozen |/lib(?:64)?/python[\d.]+/[^-]*$`)
	pythonPackage = regexp.MustCompile(`/(?:site|dist)-packages/[^/]+`)
	// pythonLiteral matches a statement that contains the text of its error message.
	pythonLiteral = regexp.MustCompile(`^(?:raise|assert) .*["'].*\pL\pL+ `)
	// pythonWrapper matches a statement that inserts another error into its message.
	pythonWrapper = regexp.MustCompile(`(?:[{(]|[%+,] )(?:e|ex|exc|err|error|msg|message|reason|why)[})!]`)
	// pythonDetail matches a statement whose message ends with a colon and a variable, which may be the actual error.
	pythonDetail = regexp.MustCompile(`: (?:\{\w*\}|%s)?["']`)
	// dataErrors are the exceptions, of any language, whose message only describes the input.
	dataErrors = wordSet(`KeyError JSONDecodeError UnicodeDecodeError UnpicklingError RecursionError ZeroDivisionError
		SyntaxError java.lang.NumberFormatException java.lang.ArrayIndexOutOfBoundsException
		java.lang.StringIndexOutOfBoundsException`)
)

// pythonReports parses the tracebacks of Python. An exception that only wraps another is identified by that one.
func pythonReports(lines []line, reach int) (all []report) {
	chained, explicit := false, false
	for i := 0; i < len(lines); i++ {
		switch text := lines[i].text; {
		case strings.HasSuffix(text, "direct cause of the following exception:"), strings.HasSuffix(text, "exception occurred:"):
			chained, explicit = len(all) > 0, strings.Contains(text, "direct cause")
		case strings.HasPrefix(text, "Fatal Python error: "):
			all = append(all, pythonFault(lines, i))
		case strings.HasSuffix(text, "Traceback (most recent call last):"), pythonFrame.MatchString(text):
			r, raised := pythonTraceback(lines, i, reach)
			ignored := i > 0 && strings.HasPrefix(lines[i-1].text, "Exception ignored ")
			if i = r.to; chained && raised && all[len(all)-1].place != "" {
				all[len(all)-1].to = r.to
				// A handler may do other work, such as loading what a cache lacks, and fail for a reason of its own.
				if root := &all[len(all)-1]; !explicit && !pythonWrapper.MatchString(r.code) {
					root.then = join(root.then, r.kind, r.message)
				}
			} else if r.kind != "" && !ignored {
				all = append(all, r)
			}
			chained = false
		}
	}
	return all
}

// pythonTraceback parses the traceback that starts at a line. raised reports whether it ends with a raise statement.
func pythonTraceback(lines []line, from, reach int) (r report, raised bool) {
	r = report{from: from, to: from, generic: true}
	var frames []frame
	statements, function, innermost := map[string]string{}, "", ""
	for i, awaited := from, false; i < len(lines) && i-r.to < reach && r.kind == ""; i++ {
		text, grouped := strings.CutPrefix(lines[i].text, "| ") // the margin of an exception group
		if m := pythonFrame.FindStringSubmatch(text); m != nil {
			r.to, function, innermost, awaited = i, "", "", true
			// Whether a comprehension has a frame depends on the version.
			if !pythonLibrary.MatchString(m[1]) && !strings.HasSuffix(m[2], "comp>") {
				function = m[2]
				frames = append(frames, frame{function, pythonPackage.FindString(m[1])})
			}
		} else if awaited && (lines[i].indented || grouped) {
			innermost, _, _ = strings.Cut(text, " # ")
			statements[function], awaited = innermost, false
		} else if m := pythonError.FindStringSubmatch(text); m != nil && (!lines[i].indented || grouped) &&
			!lines[i].interrupts(lines[from]) {
			r.to, r.kind, r.message = i, m[1], pythonErrno.ReplaceAllString(m[2], "")
		}
	}
	slices.Reverse(frames)
	functions := functionsOf(frames)
	if r.kind == "RecursionError" {
		r.place = recursionOf(functions)
	} else if r.place = placeOf(functions); r.place != "" {
		r.code = statements[r.place[strings.LastIndex(r.place, " ")+1:]]
		// The top level may be only the launcher of an installed program.
		r.detail = strings.TrimSuffix(withCallers(r.place, frames), " from <module>")
		if len(r.detail) <= len(r.place) {
			r.detail = ""
		}
	}
	r.onlyData = dataErrors[r.kind] || r.code == innermost && pythonLiteral.MatchString(r.code) &&
		!pythonWrapper.MatchString(r.code) && !pythonDetail.MatchString(r.code)
	return r, strings.HasPrefix(innermost, "raise ")
}

// pythonFault parses the report of the module faulthandler, which lists the innermost frame first.
func pythonFault(lines []line, from int) report {
	r := report{from: from, to: from, message: lines[from].text, certain: true, generic: true}
	current := false
	for i := from + 1; i < len(lines) && r.place == "" && !strings.HasPrefix(lines[i].text, "Fatal Python"); i++ {
		current = current || strings.HasPrefix(lines[i].text, "Current thread ")
		if m := pythonFrame.FindStringSubmatch(lines[i].text); current && m != nil && !pythonLibrary.MatchString(m[1]) {
			r.to, r.place = i, m[2]
		}
	}
	return r
}
