package version

// BuildFlags is the value of GOFLAGS with which releases are built. The Makefile and the mutants use the same flags.
//
//   - -ldflags=-s omits the symbol table and debugger information. Stack traces and profiles need neither.
//   - grpcnotrace omits gRPC's unused tracer, whose templates make the linker keep a sixth more code.
//   - nethttpomithttp2 omits the HTTP/2 implementation of net/http, since gRPC has its own.
const BuildFlags = "-trimpath -ldflags=-s -tags=grpcnotrace,nethttpomithttp2"
