package nats

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// A link is a connection to one server that carries one request at a time. It never resends a request or fails over to
// another server.
type link struct {
	net.Conn
	in     *bufio.Reader
	server string // the server's ID
	inbox  string // unique prefix of the reply subjects
	last   int    // number of the latest request
	broken bool   // it must not be used again
}

// errNoResponders means that the server knows no subscriber for the subject.
var errNoResponders = errors.New("no_responders: no server handles the subject")

// dial connects to a server as user. The password is the user's name.
func dial(ctx context.Context, address, user string) (*link, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	l := newLink(c)
	if err := l.greet(ctx, user); err != nil {
		_ = c.Close()
		return nil, err
	}
	return l, nil
}

// newLink returns a link with a random inbox. The local address would not be unique, because connections to different
// servers may have the same local port.
func newLink(c net.Conn) *link {
	return &link{Conn: c, in: bufio.NewReaderSize(c, 1<<16), inbox: "inbox." + rand.Text()}
}

func (l *link) greet(ctx context.Context, user string) error {
	defer l.until(ctx)()
	line, err := l.line()
	if err != nil {
		return err
	}
	var info struct {
		Server string `json:"server_id"`
	}
	text, greeted := strings.CutPrefix(line, "INFO ")
	if !greeted || json.Unmarshal([]byte(text), &info) != nil {
		return fmt.Errorf("not a NATS server: it sent %.80q", line)
	}
	l.server = info.Server
	if _, err := fmt.Fprintf(l,
		"CONNECT {\"verbose\":false,\"pedantic\":false,\"headers\":true,\"no_responders\":true,\"protocol\":1,\"lang\":\"go\","+
			"\"version\":\"1\",\"name\":\"coup\",\"user\":%q,\"pass\":%q}\r\nSUB %s.* 1\r\nPING\r\n", user,
		user, l.inbox); err != nil {
		return err
	}
	for {
		switch line, err := l.line(); {
		case err != nil:
			return err
		case strings.HasPrefix(line, "-ERR"):
			return errors.New(line)
		case line == "PONG":
			return nil
		}
	}
}

// until makes reads and writes fail once ctx is done. The returned function cancels that.
func (l *link) until(ctx context.Context) func() {
	stop := context.AfterFunc(ctx, func() { _ = l.SetDeadline(time.Unix(1, 0)) })
	return func() { stop() }
}

// line reads one line of the protocol, which must fit in the link's buffer.
func (l *link) line() (string, error) {
	line, err := l.in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return "", fmt.Errorf("a line of the response exceeds the limit of %d KiB", l.in.Size()>>10)
	}
	return strings.TrimRight(string(line), "\r\n"), err
}

// request sends a request and waits for the first response. Each header has the form "Name: value". After any error
// other than errNoResponders, the link is broken.
func (l *link) request(ctx context.Context, subject string, body []byte, headers ...string) (answer []byte, err error) {
	defer l.until(ctx)()
	defer func() { l.broken = err != nil && !errors.Is(err, errNoResponders) }()
	l.last++
	reply := fmt.Sprintf("%s.%d", l.inbox, l.last)
	var request bytes.Buffer
	if len(headers) == 0 {
		fmt.Fprintf(&request, "PUB %s %s %d\r\n%s\r\n", subject, reply, len(body), body)
	} else {
		head := "NATS/1.0\r\n" + strings.Join(headers, "\r\n") + "\r\n\r\n"
		fmt.Fprintf(&request, "HPUB %s %s %d %d\r\n%s%s\r\n", subject, reply, len(head), len(head)+len(body), head, body)
	}
	if _, err := l.Write(request.Bytes()); err != nil {
		return nil, err
	}
	for {
		line, err := l.line()
		if err != nil {
			return nil, err
		}
		words := strings.Fields(line)
		switch {
		case len(words) == 0:
		case words[0] == "PING":
			if _, err := io.WriteString(l, "PONG\r\n"); err != nil {
				return nil, err
			}
		case words[0] == "-ERR":
			return nil, errors.New(line)
		case words[0] == "MSG" || words[0] == "HMSG":
			head, body, err := l.message(words)
			if err != nil {
				return nil, err
			}
			if words[1] != reply {
				continue // the response to an abandoned request
			}
			if strings.HasPrefix(head, "NATS/1.0 503") {
				return nil, errNoResponders
			}
			return body, nil
		}
	}
}

// message reads the headers and payload of a message, given the fields of its first line.
func (l *link) message(words []string) (head string, body []byte, err error) {
	size, err := strconv.Atoi(words[len(words)-1])
	if err != nil || size < 0 || size > 64<<20 {
		return "", nil, fmt.Errorf("invalid message length %q", words[len(words)-1])
	}
	content := make([]byte, size+2)
	if _, err := io.ReadFull(l.in, content); err != nil {
		return "", nil, err
	}
	content = content[:size]
	if words[0] == "MSG" {
		return "", content, nil
	}
	heads, err := strconv.Atoi(words[len(words)-2])
	if err != nil || heads < 0 || heads > size {
		return "", nil, fmt.Errorf("invalid header length %q", words[len(words)-2])
	}
	return string(content[:heads]), content[heads:], nil
}
