package systems

import "context"

// Packaged is a system whose version cannot be read from the program that its nodes start, for example because that is
// a shell script.
type Packaged interface {
	// Product returns the version under test and the path of the server program. Either is empty if it is not known.
	Product(ctx context.Context) (version, program string)
}

// Scripted is a system whose code is not all in the program that its nodes start, which may be an interpreter.
type Scripted interface {
	// Code returns text that changes with the way in which nodes are started, and the paths of the scripts, archives and
	// other files that they run. coup uses both to tell builds apart.
	Code() (description string, files []string)
}
