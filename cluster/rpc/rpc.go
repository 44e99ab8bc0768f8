// Package rpc implements the JSON-over-HTTP calls that coup makes to its agents in containers and on remote machines.
package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"reflect"
	"time"
)

// A Failure is an error returned by the agent's method, as opposed to a transport error.
type Failure struct {
	Text string `json:"text"`
	Done bool   `json:"done,omitempty"` // the error was os.ErrProcessDone
}

func (f *Failure) Error() string { return f.Text }

// Is makes errors.Is match [os.ErrProcessDone] if the remote error did.
func (f *Failure) Is(target error) bool {
	return f.Done && target == os.ErrProcessDone
}

type reply[A any] struct {
	Answer  A        `json:"answer"`
	Failure *Failure `json:"failure,omitempty"`
}

// Serve registers a handler for each exported method of service. Each method must take a context as its first argument
// and return an error as its last result.
func Serve(mux *http.ServeMux, service any) {
	for method, do := range reflect.ValueOf(service).Methods() {
		mux.HandleFunc("POST /"+method.Name, func(w http.ResponseWriter, r *http.Request) {
			var question []json.RawMessage
			err := json.NewDecoder(r.Body).Decode(&question)
			in := []reflect.Value{reflect.ValueOf(r.Context())}
			for i, text := range question {
				argument := reflect.New(do.Type().In(i + 1))
				err = errors.Join(err, json.Unmarshal(text, argument.Interface()))
				in = append(in, argument.Elem())
			}
			var a reply[any]
			if err == nil {
				out := do.Call(in)
				if len(out) > 1 {
					a.Answer = out[0].Interface()
				}
				err, _ = out[len(out)-1].Interface().(error)
			}
			if err != nil {
				a.Failure = &Failure{Text: err.Error(), Done: errors.Is(err, os.ErrProcessDone)}
			}
			_ = json.NewEncoder(w).Encode(a)
		})
	}
}

// Listen serves HTTP at an address such as ":4901". It returns nil when ctx is done.
func Listen(ctx context.Context, address string, handler http.Handler) error {
	socket, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// An Agent identifies a remote agent and the client that reaches it.
type Agent struct {
	Name string // used in errors
	URL  string // may contain a secret, so this package does not add it to errors
	HTTP *http.Client
}

// Call calls a method of an agent's service. arguments are those that follow the context.
func Call[A any](ctx context.Context, at Agent, method string, arguments ...any) (answer A, err error) {
	body, err := json.Marshal(arguments)
	if err != nil {
		return answer, err
	}
	response, err := at.Send(ctx, method, bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	defer response.Body.Close()
	var a reply[A]
	if err := json.NewDecoder(response.Body).Decode(&a); err != nil {
		return answer, fmt.Errorf("%s: %s: %w", at.Name, method, err)
	}
	if a.Failure != nil {
		return answer, a.Failure
	}
	return a.Answer, nil
}

// Order calls a method that returns only an error.
func (at Agent) Order(ctx context.Context, method string, arguments ...any) error {
	_, err := Call[any](ctx, at, method, arguments...)
	return err
}

// Send posts a body to an agent.
func (at Agent) Send(ctx context.Context, path string, body io.Reader) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, at.URL+"/"+path, body)
	if err != nil {
		return nil, err
	}
	response, err := at.HTTP.Do(request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at.Name, err)
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(response.Body, 1000))
		return nil, fmt.Errorf("%s: %s: %s: %s", at.Name, path, response.Status, bytes.TrimSpace(text))
	}
	return response, nil
}
