package kit_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"strconv"
	"strings"

	"coup/systems/file/kit"
)

// This is the main function of a client program for a store that has GET and PUT, but no compare-and-set.
func ExampleServe() {
	do := func(ctx context.Context, r kit.Request) (kit.Answer, error) {
		method, body := http.MethodGet, ""
		if r.Op == "write" {
			method, body = http.MethodPut, string(r.Value)
		}
		request, err := http.NewRequestWithContext(ctx, method, r.URL+"/"+r.Key, strings.NewReader(body))
		if err != nil {
			return kit.Answer{}, err
		}
		response, err := kit.HTTP.Do(request)
		if err != nil {
			return kit.Answer{}, err // a failure if no connection was made; otherwise the outcome is unknown
		}
		defer response.Body.Close()

		switch {
		case r.Op == "read" && response.StatusCode == http.StatusNotFound:
			return kit.Answer{}, nil // the key is absent
		case response.StatusCode != http.StatusOK:
			return kit.Answer{}, fmt.Errorf("status %s", response.Status)
		case r.Op == "write":
			return kit.Answer{}, nil
		}
		text, err := io.ReadAll(response.Body)
		if err != nil {
			return kit.Answer{}, err
		}
		value, err := strconv.Atoi(string(text))
		return kit.Answer{Value: value}, err
	}
	if err := kit.Serve(do, "read", "write"); err != nil {
		log.Fatal(err)
	}
}

// Strings gives the arguments of a write or compare-and-set to a client whose store holds only text.
func ExampleRequest_Strings() {
	_, written := kit.Request{Op: "write", Value: []byte(`7`)}.Strings()
	fmt.Printf("write %q\n", written)
	expected, written := kit.Request{Op: "cas", Value: []byte(`[7,8]`)}.Strings()
	fmt.Printf("replace %q with %q\n", expected, written)
	// Output:
	// write "7"
	// replace "7" with "8"
}
