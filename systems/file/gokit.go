package file

import _ "embed"

// GoKit is the source code of the package kit, which users copy into their Go clients.
//
//go:embed kit/kit.go
var GoKit string
