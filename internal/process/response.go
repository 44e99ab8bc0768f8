package process

import (
	"fmt"
	"io"
)

// MaxResponse is the largest response of a server that coup's built-in clients accept, in bytes.
const MaxResponse = 64 << 20

// errResponseTooLarge is returned by ReadResponse for a response of more than MaxResponse bytes.
var errResponseTooLarge = fmt.Errorf("the response exceeds the limit of %d MiB", MaxResponse>>20)

// ReadResponse is like io.ReadAll, but stops reading after MaxResponse bytes.
func ReadResponse(r io.Reader) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r, MaxResponse+1))
	if len(body) > MaxResponse {
		return nil, errResponseTooLarge
	}
	return body, err
}
