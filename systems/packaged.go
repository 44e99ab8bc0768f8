package systems

import "context"

// Packaged is a system whose version cannot be read from the program that its nodes start, for example because that is
// a shell script.
type Packaged interface {
	// Product returns the version under test and the path of the server program. Either is empty if it is not known.
	Product(ctx context.Context) (version, program string)
}
