package crashlog

import (
	"cmp"
	"path"
	"regexp"
	"strings"
)

var (
	// Before Rust 1.73, the message preceded the position.
	rustHeader  = regexp.MustCompile(`\bpanicked at (?:'(.*)', )?(.+?\.rs):(\d+):\d+:? ?(.*)$`)
	rustNote    = regexp.MustCompile(`^(?:stack backtrace:|note: run with)`)
	rustFrame   = regexp.MustCompile(`(?:^| )\d+: (?:0x[\da-f]+ - )?(\S*::.*)$`)
	rustHashes  = regexp.MustCompile(`::h[\da-f]{16}$|\[[\da-f]+\]|::\{\{?closure[^}]*\}\}?|::<.*>$`)
	rustLibrary = regexp.MustCompile(`^[<&]*(?:(?:std|core|alloc|__rustc|hashbrown|backtrace|anyhow)::|[^:]* as (?:std|core|alloc)::)`)
	// rustGeneric matches the messages of the language and its standard library.
	rustGeneric = regexp.MustCompile("^(?:called `|index out of bounds|attempt to |range (?:start|end) index|slice index|" +
		"(?:start |end )?byte index|\\w+ index \\(is|(?:RefCell )?already (?:mutably )?borrowed|no entry found for key|" +
		"capacity overflow|copy_from_slice|source slice length|mid > len|Out of bounds access)|^(?:explicit panic|" +
		"not (?:yet )?implemented|internal error: entered unreachable code|assertion `left .. right` failed|Box<dyn Any>|)$|" +
		"^assertion failed: `\\(left")
	// rustEcho matches the panics that an earlier one causes.
	rustEcho = regexp.MustCompile(`PoisonError|[Pp]oisoned|Any \{|JoinError|RecvError|SendError|thread panicked|` +
		`panic in a (?:destructor|function)`)
)

// rustReports parses the panics of Rust.
//
// The place is the source file, so that it does not depend on RUST_BACKTRACE. That is not enough for a generic message,
// since one file can have many calls of unwrap. Its place is the function, or the line if there is no backtrace.
func rustReports(lines []line) (all []report) {
	for i, l := range lines {
		if strings.HasSuffix(l.text, "has overflowed its stack") {
			all = append(all, report{from: i, to: i, kind: "stack overflow", certain: true})
		}
		m := rustHeader.FindStringSubmatch(l.text)
		if m == nil {
			continue
		}
		r := report{from: i, to: i, kind: "panic", message: m[1] + m[4], certain: strings.Contains(l.text, "thread 'main'")}
		var functions []string
		for j := i + 1; j < len(lines) && j-r.to < tailLines && !strings.Contains(lines[j].text, "panicked at "); j++ {
			if r.message == "" && (!lines[j].interrupts(l) || j+1 == len(lines) || rustNote.MatchString(lines[j+1].text)) {
				r.message, r.to = lines[j].text, j
			} else if frame := rustFrame.FindStringSubmatch(lines[j].text); frame != nil {
				function := rustHashes.ReplaceAllString(frame[1], "")
				if r.to = j; strings.HasSuffix(function, "rust_begin_unwind") { // the frames so far were a panic hook
					functions = nil
				} else if !rustLibrary.MatchString(function) {
					functions = append(functions, function)
				}
			}
		}
		if n := len(all); n > 0 && rustEcho.MatchString(r.message) {
			if n > 1 && strings.Contains(r.message, "panic in a destructor") { // it ran because of the panic before it
				all = all[:n-1]
			}
			all[len(all)-1].to, all[len(all)-1].certain = r.to, true
			continue
		}
		switch r.generic = rustGeneric.MatchString(r.message); {
		case strings.HasPrefix(m[2], "/rustc/") || strings.HasPrefix(m[2], "library/") || strings.Contains(m[2], "/rustlib/"):
			r.place, r.generic = placeOf(functions), true
		case r.generic:
			r.place = cmp.Or(placeOf(functions), rustFile(m[2])+":"+m[3])
		default:
			r.place = rustFile(m[2])
		}
		if code, is := strings.CutPrefix(r.message, "assertion failed: "); is {
			r.kind, r.message, r.code = "assertion failed", "", code
		}
		all = append(all, r)
	}
	return all
}

// rustFile returns the part of a path that names a module, wherever the crate was built.
func rustFile(name string) string {
	if path.Base(name) == "mod.rs" {
		return path.Base(path.Dir(name)) + "/mod.rs"
	}
	return path.Base(name)
}
