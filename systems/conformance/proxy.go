package conformance

import (
	"net"
	"sync"
)

// A proxyMode is the way in which the proxy treats a request.
type proxyMode int

const (
	pass     proxyMode = iota // forward the request and the response
	cut                       // close the connection without forwarding the request
	unheard                   // forward the request, and close the connection when the response arrives
	unended                   // forward the request, and withhold the response
	detained                  // hold the request, and forward it on release
	half                      // forward the request, and close the connection halfway through the response
	foreign                   // forward the request, and replace the response with another program's
)

// welcome is a generic web page, which many programs return for any request.
const welcome = "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 17\r\n\r\n<h1>Welcome</h1>\n"

// A proxy relays connections between a client and the server on the loopback interface. It is protocol-agnostic: it
// treats any data from the client as a request.
type proxy struct {
	net.Listener
	server string

	mu       sync.Mutex
	manner   proxyMode
	spared   int           // number of responses to forward normally before manner applies
	released chan struct{} // closed by release
	links    []net.Conn
}

func newProxy(server string) (*proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{Listener: l, server: server, released: make(chan struct{})}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go p.serve(c)
		}
	}()
	return p, nil
}

func (p *proxy) setMode(m proxyMode) { p.setModeAfter(0, m) }

// setModeAfter switches to mode m after the next spared responses have been forwarded normally.
func (p *proxy) setModeAfter(spared int, m proxyMode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.manner, p.spared = m, spared
}

func (p *proxy) toRequest() proxyMode {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spared > 0 {
		return pass
	}
	return p.manner
}

func (p *proxy) toAnswer() proxyMode {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spared > 0 {
		p.spared--
		return pass
	}
	return p.manner
}

// release forwards the requests that are being held.
func (p *proxy) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.released)
	p.released = make(chan struct{})
}

func (p *proxy) detention() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.released
}

// close closes the listener and all connections.
func (p *proxy) close() {
	_ = p.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.links {
		_ = c.Close()
	}
}

func (p *proxy) serve(client net.Conn) {
	server, err := net.Dial("tcp", p.server)
	if err != nil {
		_ = client.Close()
		return
	}
	p.mu.Lock()
	p.links = append(p.links, client, server)
	p.mu.Unlock()
	go func() { // relay the responses
		defer client.Close()
		each(server, func(answer []byte) bool {
			switch p.toAnswer() {
			case unheard:
				return false
			case unended, detained:
				return true
			case half:
				_, _ = client.Write(answer[:len(answer)/2])
				return false
			case foreign:
				answer = []byte(welcome)
			}
			_, err := client.Write(answer)
			return err == nil
		})
	}()
	// A client that times out may close its connection, but the request that it sent is still forwarded.
	each(client, func(request []byte) bool {
		switch p.toRequest() {
		case cut:
			_ = client.Close()
			return false
		case detained:
			<-p.detention()
		}
		_, err := server.Write(request)
		return err == nil
	})
}

// each passes the data from a connection to yield, until the connection closes or yield returns false.
func each(from net.Conn, yield func([]byte) bool) {
	buffer := make([]byte, 1<<16)
	for {
		n, err := from.Read(buffer)
		if n > 0 && !yield(buffer[:n]) || err != nil {
			return
		}
	}
}
