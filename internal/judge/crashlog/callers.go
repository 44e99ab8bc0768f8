package crashlog

import (
	"regexp"
	"slices"
	"strings"
)

// This file finds the code that called a library. Any number of bugs end in one bounds check of a dependency.

// A frame is a call in a stack trace of Java, JavaScript or Python.
type frame struct {
	function string // empty in the standard library
	project  string // the root of its Java package, or its installed package; empty only in a program's own code
}

var (
	javaProject = regexp.MustCompile(`^(?:(?:org\.(?:apache|eclipse)|com\.google|(?:com|io)\.github|net\.sf|com|org|net|` +
		`dev|[a-z]{2})\.)?[a-z]\w*`)
	npmPackage = regexp.MustCompile(`^.*node_modules/((?:@[^/]+/)?[^/]+)/`)
	// framework matches common projects that only pass a call on. One that is missing makes a signature longer.
	framework = regexp.MustCompile(`^(?:io\.(?:netty|grpc|vertx|reactivex)|org\.(?:springframework|slf4j|glassfish)|akka|` +
		`org\.eclipse\.jetty|org\.apache\.(?:commons|catalina|tomcat|coyote|thrift|pekko)|reactor|kotlinx|jakarta|` +
		`picocli|express|koa|fastify)$`)
)

// frameOf returns the frame of a function that a line of a stack trace names.
func frameOf(function, text string) frame {
	if m := npmPackage.FindStringSubmatch(text); m != nil {
		return frame{function, m[1]}
	}
	if javaFrame.MatchString(text) {
		return frame{function, javaProject.FindString(function)}
	}
	return frame{function: function}
}

func functionsOf(frames []frame) (functions []string) {
	for _, f := range frames {
		functions = append(functions, f.function)
	}
	return functions
}

// withCallers returns a place followed by the innermost function of each other project that led to it. A stack trace
// does not say which project is the program's own, so it names them all.
func withCallers(place string, frames []frame) string {
	at := slices.IndexFunc(frames, func(f frame) bool { return f.function == place })
	if at < 0 {
		return place
	}
	places, projects := []string{place}, []string{frames[at].project}
	for i := at + 1; i < len(frames) && !slices.Contains(projects, ""); i++ {
		if f := frames[i]; !slices.Contains(projects, f.project) && !framework.MatchString(f.project) {
			places, projects = append(places, placeOf(functionsOf(frames[i:]))), append(projects, f.project)
		}
	}
	return strings.Join(places, " from ")
}
