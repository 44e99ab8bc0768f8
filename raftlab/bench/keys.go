package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"time"
)

// keys holds the credentials of a secured cluster. All nodes share one self-signed certificate.
type keys struct {
	dir    string
	client *tls.Config
	token  string // grants clients write access
}

// newKeys generates credentials for up to 9 nodes and writes their files to dir.
func newKeys(dir string) (*keys, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for n := range 9 {
		template.DNSNames = append(template.DNSNames, fmt.Sprintf("n%d", n+1))
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return nil, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, err
	}
	gossip := make([]byte, 32)
	rand.Read(gossip)
	k := &keys{dir: dir, token: rand.Text()}
	for name, content := range map[string][]byte{
		"node.pem":    pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		"node.key":    pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"gossip.key":  []byte(base64.StdEncoding.EncodeToString(gossip)),
		"access.toml": fmt.Appendf(nil, "[tokens]\n%q = \"write\"\n", k.token),
	} {
		if err := os.WriteFile(k.file(name), content, 0o600); err != nil {
			return nil, err
		}
	}
	own, err := x509.ParseCertificate(certificate)
	if err != nil {
		return nil, err
	}
	k.client = &tls.Config{RootCAs: x509.NewCertPool()}
	k.client.RootCAs.AddCert(own)
	return k, nil
}

func (k *keys) file(name string) string { return filepath.Join(k.dir, name) }

// flags returns the raftnode flags that enable these credentials.
func (k *keys) flags() []string {
	return []string{"--secure", "--tls-cert", k.file("node.pem"), "--tls-key", k.file("node.key"),
		"--tls-ca", k.file("node.pem"),
		"--gossip-key-file", k.file("gossip.key"), "--access-file", k.file("access.toml")}
}
