package whole

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"coup/raftnode/access"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/server"
)

// Client tokens. The access file defines their rights.
const (
	operator = "token-of-the-operator"
	diarist  = "token-of-the-diarist"
	master   = "token-of-a-master"
	visitor  = "token-of-the-visitor"
)

// rights is the access file without the visitor, whose token is repeatedly added and removed.
const rights = `[tokens]
"` + operator + `" = "admin"
"` + diarist + `" = {write = ["diary", "crowd", "attendance"]}
"` + master + `" = {write = ["master", "lock"]}
`

// heedsWithin is how soon a node must apply a change to its access file.
const heedsWithin = 1100 * time.Millisecond

// security is the configuration of nodes that require tokens and accept only TLS.
type security struct {
	folder         string // directory of the access file
	nodes, clients *tls.Config
}

// secure gives TLS credentials to all nodes and clients of a run.
func (w *world) secure() error {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"n1", "n2", "n3", string(guest)},
		NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return err
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return err
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(certificate)
	folder, err := os.MkdirTemp("", "coup-whole-")
	if err != nil {
		return err
	}
	w.security = &security{
		folder: folder, clients: &tls.Config{RootCAs: trusted, MinVersion: tls.VersionTLS13},
		nodes: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
			MinVersion: tls.VersionTLS13},
	}
	return w.security.admit(true)
}

func (s *security) file() string { return filepath.Join(s.folder, "access.toml") }

// admit grants or revokes the visitor's token.
func (s *security) admit(known bool) error {
	content := rights
	if known {
		content += fmt.Sprintf("%q = {write = \"visit\"}\n", visitor)
	}
	next := filepath.Join(s.folder, "next")
	return errors.Join(os.WriteFile(next, []byte(content), 0o600), os.Rename(next, s.file()))
}

// guard makes a node require tokens from its clients.
func (s *security) guard(o *server.Options) (err error) {
	o.ClientTLS = s.nodes.Clone()
	o.Access, err = access.Open(s.file(), slog.New(slog.DiscardHandler))
	return err
}

// visit sends both permitted and forbidden requests while the visitor's token is revoked and granted again.
func (w *world) visit(c *client.Client, random *mathrand.Rand) {
	for !w.over.Load() {
		time.Sleep(time.Duration(random.Int64N(int64(4 * w.pause))))
		if w.idle.Load() {
			continue
		}
		known := random.IntN(2) == 0
		if err := w.security.admit(known); err != nil {
			w.fail("the access file cannot be written: %v", err)
			return
		}
		time.Sleep(heedsWithin)
		for range 4 {
			node, key := string(pick(random, w.ids...)), pick(random, "visit", "visit", "foreign")
			var err error
			switch random.IntN(4) {
			case 0:
				_, err = c.FollowerRead(context.Background(), node, key)
			case 1:
				_, err = c.Changes(context.Background(), node, client.Range{Prefix: key}, w.acknowledged.Load())
			default:
				_, err = c.Write(context.Background(), node, key, "x")
			}
			refused := new(client.Error)
			forbidden := errors.As(err, &refused) && refused.Type == api.Forbidden
			switch may := known && key == "visit"; {
			case err == nil && !may:
				w.fail("%s lets a client at the key %q that has no right to it; its token is known: %v", node, key, known)
			case forbidden && may:
				w.fail("%s has had the client's token for %v, and refuses it the key %q: %v", node, heedsWithin, key, err)
			}
		}
	}
}
