package server

import (
	"crypto/tls"
	"crypto/x509"
	"mime"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"coup/raftnode/access"
	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
)

// inTheClear lists the routes that are served without TLS even when clients must otherwise use it. Starting nodes, load
// balancers and metrics collectors need them. They change nothing and expose no stored values.
var inTheClear = []string{"/healthz", "/readyz", "/metrics", "/raft/status", "/raft/config"}

// guarded is the access control middleware. It rejects requests that lack required TLS, have an unknown Host or a
// non-JSON body, come from a cross-site web page, or lack the required role.
func (s *Server) guarded(h http.Handler) http.Handler {
	sites := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		open := r.Method == http.MethodGet && slices.Contains(inTheClear, r.URL.Path)
		if s.o.Secure {
			open = open && (r.URL.Path == "/healthz" || r.URL.Path == "/readyz")
		}
		switch {
		case s.o.ClientTLS != nil && r.TLS == nil && !open:
			s.refuse(w, refused(api.Forbidden,
				"this node accepts only HTTPS requests with a client certificate, or with a token if tokens are configured"))
		case r.TLS == nil && s.o.Named != nil && !s.o.Named(r.Host) && needed(r) > access.None:
			s.refuse(w, refused(api.Forbidden, "unknown host name %.100q: use the node's address, or add the name to --client-hosts",
				r.Host))
		case sites.Check(r) != nil:
			s.refuse(w, refused(api.Forbidden, "cross-site requests from web pages are not allowed"))
		case !mayBeJSON(r.Header.Get("Content-Type")):
			s.refuseAs(w, http.StatusUnsupportedMediaType, refused(api.BadRequest, "the body is not application/json"))
		default:
			if is, needs := s.rights(credentialsOf(r)).Highest(), needed(r); is < needs && !open {
				s.refuse(w, lacks(is, needs))
				return
			}
			h.ServeHTTP(w, r)
		}
	})
}

// shown holds the credentials that a client presented. Either field may be empty.
type shown struct {
	token       string
	certificate *x509.Certificate
}

func credentialsOf(r *http.Request) shown { return newShown(r.Header.Values("Authorization"), r.TLS) }

// credentialsOfStream returns the credentials of a gRPC client.
func credentialsOfStream(stream grpc.ServerStream) shown {
	ctx := stream.Context()
	authorization := metadata.ValueFromIncomingContext(ctx, "authorization")
	if p, known := peer.FromContext(ctx); known {
		if c, tied := p.AuthInfo.(connection); tied {
			if info, secured := c.AuthInfo.(credentials.TLSInfo); secured {
				return newShown(authorization, &info.State)
			}
		}
	}
	return newShown(authorization, nil)
}

func newShown(authorization []string, secured *tls.ConnectionState) (c shown) {
	if secured == nil {
		return c // credentials sent without TLS are ignored
	}
	if len(authorization) == 1 {
		c.token, _ = strings.CutPrefix(authorization[0], "Bearer ")
	}
	if len(secured.VerifiedChains) > 0 {
		c.certificate = secured.PeerCertificates[0]
	}
	return c
}

// needed returns the role that an HTTP request requires.
func needed(r *http.Request) access.Role {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	switch {
	case reads && (r.URL.Path == "/healthz" || r.URL.Path == "/readyz"):
		return access.None
	case reads && slices.Contains(inTheClear, r.URL.Path):
		return access.Member
	case strings.HasPrefix(r.URL.Path, "/raft/"):
		return access.Admin
	case reads:
		return access.Read
	}
	return access.Write
}

// neededFor returns the role that a gRPC operation requires.
func neededFor(op apipb.Op) access.Role {
	switch op {
	case apipb.Op_READ, apipb.Op_LIST_KEYS, apipb.Op_WATCH_KEYS:
		return access.Read
	}
	return access.Write
}

func lacks(is, needs access.Role) *api.Error {
	return refused(api.Forbidden, "this request requires the role %s, but the client has the role %s", needs, is)
}

// mayBeJSON reports whether a body with this content type is parsed as JSON. It accepts the form type, because curl
// sends that by default.
func mayBeJSON(contentType string) bool {
	kind, _, err := mime.ParseMediaType(contentType)
	return contentType == "" || err == nil && (kind == "application/json" || kind == "application/x-www-form-urlencoded")
}
