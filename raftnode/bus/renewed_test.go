package bus

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// issue writes a certificate with the given serial number, and its key.
func issue(t *testing.T, certificate, key string, serial int64, at time.Time) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(serial), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	require.NoError(t, err)
	secret, err := x509.MarshalECPrivateKey(private)
	require.NoError(t, err)
	for name, block := range map[string]*pem.Block{certificate: {Type: "CERTIFICATE", Bytes: der},
		key: {Type: "EC PRIVATE KEY", Bytes: secret}} {
		require.NoError(t, os.WriteFile(name, pem.EncodeToMemory(block), 0o600))
		require.NoError(t, os.Chtimes(name, at, at))
	}
}

// Catches a node that needs a restart to use a new certificate, or that has no certificate while its files are
// replaced.
func TestACertificateIsReadAgain(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	certificate, key := filepath.Join(dir, "c"), filepath.Join(dir, "k")
	var log bytes.Buffer
	r := &renewed{certificate: certificate, key: key, log: slog.New(slog.NewTextHandler(&log, nil))}
	_, err := r.get()
	require.Error(t, err)
	serial := func() int64 {
		c, err := r.get()
		require.NoError(t, err)
		return c.Leaf.SerialNumber.Int64()
	}
	issue(t, certificate, key, 1, now)
	require.EqualValues(t, 1, serial())
	issue(t, certificate, filepath.Join(dir, "later"), 2, now.Add(time.Second))
	require.Empty(t, log.String())
	require.EqualValues(t, 1, serial(), "the new key is not there yet")
	require.EqualValues(t, 1, serial())
	require.Equal(t, 1, strings.Count(log.String(), "could not reload the certificate; keeping the previous one"), log.String())
	require.NoError(t, os.Rename(filepath.Join(dir, "later"), key))
	require.EqualValues(t, 2, serial())
}
