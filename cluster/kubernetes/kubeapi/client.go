// Package kubeapi is a small client for the Kubernetes API. It sends all requests through one `kubectl proxy`, and runs
// commands with `kubectl exec`. kubectl reads the user's kubeconfig and runs its credential plugins.
package kubeapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/plaintext"
	"coup/internal/process"
)

// maxResponse is the size of the largest response that is read whole, in bytes.
const maxResponse = 256 << 20

const (
	// attemptTimeout bounds one attempt at a request, and retryTime all of them.
	attemptTimeout = 15 * time.Second
	retryTime      = 30 * time.Second
	firstBackoff   = 100 * time.Millisecond
	maxBackoff     = 2 * time.Second
)

// A Client sends requests to one API server. It is safe for concurrent use.
type Client struct {
	Exec ExecFunc

	http   *http.Client
	close  func()
	output process.Tail // of kubectl and its credential plugins
}

// Open returns a client for a context of the user's kubeconfig. An empty name means the current context.
func Open(kubeContext string) *Client {
	p := &proxy{kubeContext: kubeContext}
	c := New(p.dial, func(pod Pod, container string, command []string, stdin bool) (io.ReadWriteCloser, error) {
		return execWithKubectl(kubeContext, pod, container, command, stdin)
	})
	c.close, c.output.Size, p.output = p.close, maxKept, &c.output
	return c
}

// New returns a client for a server that speaks plain HTTP and needs no credentials.
func New(dial func(context.Context) (net.Conn, error), exec ExecFunc) *Client {
	return &Client{close: func() {}, Exec: exec, http: &http.Client{Transport: &http.Transport{
		DialContext:        func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		DisableCompression: true, MaxIdleConnsPerHost: 16,
	}}}
}

// Close ends the proxy.
func (c *Client) Close() {
	c.http.CloseIdleConnections()
	c.close()
}

// A StatusError is an error response of the API server.
type StatusError struct {
	Code    int
	Message string

	fromServer bool // it is a Status object, and not the complaint of a proxy
	retryAfter time.Duration
	hint       string // see Client.hint
}

func (e *StatusError) Error() string { return e.Message + e.hint }

// hint returns the latest output of kubectl as a suffix for an error, or "" if there is none. Only that output says why
// a credential plugin has failed.
func (c *Client) hint() string {
	if text := cluster.SummarizeOutput(c.output.String()); text != "" {
		return " (kubectl's latest output: " + text + ")"
	}
	return ""
}

// HasCode reports whether err is a response with one of the HTTP status codes.
func HasCode(err error, codes ...int) bool {
	status, ok := errors.AsType[*StatusError](err)
	for _, code := range codes {
		if ok && status.Code == code {
			return true
		}
	}
	return false
}

// IsRejection reports whether the API server has finished with a request, and responded with an error. After other
// errors, the request may still take effect.
func IsRejection(err error) bool {
	status, ok := errors.AsType[*StatusError](err)
	return ok && status.fromServer && status.Code != http.StatusGatewayTimeout
}

// IsTemporary reports whether another attempt may succeed.
func IsTemporary(err error) bool {
	if status, ok := errors.AsType[*StatusError](err); ok {
		// Disruption budgets use the status code of throttling, and admission webhooks use any.
		denied := strings.Contains(status.Message, "disruption budget") ||
			strings.Contains(status.Message, "denied the request")
		return !denied && (status.Code >= 500 || status.Code == http.StatusTooManyRequests)
	}
	_, fatal := errors.AsType[startError](err)
	return !fatal
}

// send makes one attempt at a request, and another if its credentials are rejected, because kubectl then refreshes
// them. The caller closes the body of the response.
func (c *Client) send(ctx context.Context, method, path string, header http.Header, body []byte) (*http.Response,
	error) {
	response, err := c.sendOnce(ctx, method, path, header, body)
	if HasCode(err, http.StatusUnauthorized) {
		return c.sendOnce(ctx, method, path, header, body)
	}
	return response, err
}

func (c *Client) sendOnce(ctx context.Context, method, path string, header http.Header, body []byte) (*http.Response,
	error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if header != nil {
		request.Header = header
	}
	response, err := c.http.Do(request)
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return nil, fmt.Errorf("%w%s", wrapped.Err, c.hint()) // drop the URL, which only names the proxy
	}
	if err != nil || response.StatusCode < 300 {
		return response, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, 1<<16))
	if err != nil { // the message decides what the status means, so another attempt is needed
		return nil, fmt.Errorf("%s: %w%s", response.Status, err, c.hint())
	}
	var status struct{ Message string }
	_ = json.Unmarshal(text, &status) // errors of the proxy itself are plain text
	seconds, _ := strconv.Atoi(response.Header.Get("Retry-After"))
	failure := &StatusError{Code: response.StatusCode, retryAfter: time.Duration(seconds) * time.Second,
		fromServer: status.Message != "",
		Message:    cmp.Or(status.Message, cluster.SummarizeOutput(string(text), response.Status))}
	if status.Message == "" || failure.Code == http.StatusUnauthorized {
		failure.hint = c.hint()
	}
	return nil, failure
}

// Do sends a request with a JSON body, unless in is nil, and decodes the response into out, unless that is nil. It
// retries after timeouts, throttling and server errors, so the request must be idempotent. PATCH means a strategic
// merge patch.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) error {
	return c.do(ctx, method, path, in, out, IsTemporary)
}

func (c *Client) do(ctx context.Context, method, path string, in, out any, retry func(error) bool) (err error) {
	var body []byte
	if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	header := http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, */*"}}
	if method == http.MethodPatch {
		header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	attempt := func() error {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		response, err := c.send(ctx, method, path, header, body)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(plaintext.Limit(response.Body, maxResponse))
		if raw, ok := out.(*[]byte); ok {
			*raw = text
		} else if err == nil && out != nil {
			err = json.Unmarshal(text, out)
		}
		return err
	}
	for backoff, begun := firstBackoff, time.Now(); ; backoff = min(2*backoff, maxBackoff) {
		latest := attempt()
		if latest != nil && err != nil && ctx.Err() != nil {
			return err // it says more than the end of ctx
		}
		wait := backoff
		if status, ok := errors.AsType[*StatusError](latest); ok {
			wait = max(wait, status.retryAfter)
		}
		if err = latest; err == nil || !retry(err) || time.Since(begun)+wait > retryTime ||
			process.Sleep(ctx, wait) != nil {
			return err
		}
	}
}

// Get decodes the object or list at path into out. If out is a *[]byte, it receives the raw response.
func (c *Client) Get(ctx context.Context, path string, out any) error {
	return c.Do(ctx, http.MethodGet, path, nil, out)
}

// Stream opens a response that has no end, such as a log. It does not retry.
func (c *Client) Stream(ctx context.Context, path string) (io.ReadCloser, error) {
	response, err := c.send(ctx, http.MethodGet, path, nil, nil)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// Path returns the path of a collection of the core API, such as "pods", or of an object in it.
func Path(namespace string, parts ...string) string {
	path := "/api/v1/namespaces/" + url.PathEscape(namespace)
	for _, part := range parts {
		path += "/" + url.PathEscape(part)
	}
	return path
}

// Selecting returns the path of a collection with a label selector.
func Selecting(path, labels string) string { return path + "?labelSelector=" + url.QueryEscape(labels) }

// Object is a JSON object in a request.
type Object = map[string]any

// DeletePod deletes exactly this pod, and not a later one of the same name. A nil grace means the pod's own grace
// period. It is not an error if the pod is gone.
func (c *Client) DeletePod(ctx context.Context, p Pod, grace *int) error {
	return ignoreGone(c.Do(ctx, http.MethodDelete, p.Path(), deleteOptions(p, grace), nil))
}

// EvictPod is like DeletePod, but respects disruption budgets.
func (c *Client) EvictPod(ctx context.Context, p Pod) error {
	// The API server denies some evictions with status 500, such as that of a pod with two budgets.
	retry := func(err error) bool {
		return IsTemporary(err) && !(IsRejection(err) && HasCode(err, http.StatusInternalServerError))
	}
	return ignoreGone(c.do(ctx, http.MethodPost, p.Path("eviction"), Object{"apiVersion": "policy/v1",
		"kind": "Eviction", "metadata": Object{"name": p.Name}, "deleteOptions": deleteOptions(p, nil)}, nil, retry))
}

func deleteOptions(p Pod, grace *int) Object {
	return Object{"apiVersion": "v1", "kind": "DeleteOptions", "gracePeriodSeconds": grace,
		"preconditions": Object{"uid": p.UID}}
}

func ignoreGone(err error) error {
	if HasCode(err, http.StatusNotFound) || HasCode(err, http.StatusConflict) && strings.Contains(err.Error(), "UID") {
		return nil
	}
	return err
}

// Allowed reports whether the user may apply a verb to a resource, such as "pods/exec", in a namespace.
func (c *Client) Allowed(ctx context.Context, namespace, verb, group, resource string) (bool, error) {
	resource, subresource, _ := strings.Cut(resource, "/")
	var review struct{ Status struct{ Allowed bool } }
	err := c.Do(ctx, http.MethodPost, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", Object{
		"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
		"spec": Object{"resourceAttributes": Object{"namespace": namespace, "verb": verb, "group": group,
			"resource": resource, "subresource": subresource}}}, &review)
	if err != nil {
		return false, fmt.Errorf("check the permission to %s %s: %w", verb, resource, err)
	}
	return review.Status.Allowed, nil
}
