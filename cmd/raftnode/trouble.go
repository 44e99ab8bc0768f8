package main

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"coup/raftnode/store"
)

// errDisk means that a write or an fsync failed. The state on disk is unknown, and an immediate restart would fail
// again.
var errDisk = errors.New("the disk failed")

const (
	// diskEvery is the interval between checks of the free disk space.
	diskEvery = time.Second
	// certificatesEvery is the interval between checks of certificate expiry.
	certificatesEvery = 12 * time.Hour
	// endsSoon is the remaining validity below which a certificate causes a warning.
	endsSoon = 14 * 24 * time.Hour
)

// watchTrouble logs warnings about low disk space and expiring certificates, until ctx is done.
func watchTrouble(ctx context.Context, s settings, space *store.Space) {
	disk := diskTrouble{log: s.log}
	diskTicker, certificateTicker := time.NewTicker(diskEvery), time.NewTicker(certificatesEvery)
	defer diskTicker.Stop()
	defer certificateTicker.Stop()
	for warnOfCertificates(s); ; {
		disk.note(space.Usage())
		select {
		case <-ctx.Done():
			return
		case <-diskTicker.C:
		case <-certificateTicker.C:
			warnOfCertificates(s)
		}
	}
}

// diskTrouble holds the disk state that was logged last.
type diskTrouble struct {
	log        *slog.Logger
	low, spent bool
}

func (d *diskTrouble) note(u store.Usage) {
	low, spent := u.Low(), u.Spent()
	if low == d.low && spent == d.spent {
		return
	}
	text := "the disk has enough free space again"
	switch {
	case spent:
		text = "the disk is nearly full: as a follower this node accepts no more entries, and as the leader it rejects writes with disk_full"
	case low:
		text = "disk space is low: as the leader this node rejects writes with disk_full; free some space, or transfer leadership"
	}
	level := slog.LevelWarn
	if !low {
		level = slog.LevelInfo
	}
	d.log.Log(context.Background(), level, text, "free", u.Free, "reserve", u.Reserve)
	d.low, d.spent = low, spent
}

func warnOfCertificates(s settings) {
	for use, ends := range s.certificates() {
		const what = ": replace the certificate and key files, which are reloaded automatically"
		switch left := time.Until(ends); {
		case left <= 0:
			s.log.Error("a certificate has expired, and peers reject it"+what, "of", use, "ended", ends)
		case left < endsSoon:
			s.log.Warn("a certificate expires soon"+what, "of", use, "ends", ends)
		}
	}
}

// certificates returns the expiry times of the node's certificates, keyed by purpose.
func (s settings) certificates() map[string]time.Time {
	ends := make(map[string]time.Time)
	for use, secured := range map[string]*tls.Config{"bus": s.tls, "clients": s.clientTLS} {
		if secured == nil {
			continue
		}
		if c, err := secured.GetCertificate(nil); err == nil && c.Leaf != nil {
			ends[use] = c.Leaf.NotAfter
		}
	}
	return ends
}

// heedHangUps keeps SIGHUP and SIGPIPE from killing the process, so that it survives losing its terminal or the reader
// of its log, and requests to reload files. Call end to stop handling SIGHUP.
func heedHangUps(log *slog.Logger) (end func()) {
	signal.Ignore(syscall.SIGPIPE)
	told := make(chan os.Signal, 1)
	signal.Notify(told, syscall.SIGHUP)
	go func() {
		for range told {
			log.Info("SIGHUP has no effect: certificates, keys and roles are reloaded automatically, and other settings at the next start")
		}
	}()
	return func() {
		signal.Stop(told)
		close(told)
	}
}

// backups records when this node last served a complete backup. The time survives restarts.
type backups struct {
	file string
	log  *slog.Logger
	at   atomic.Int64 // Unix time in seconds; 0 for never
}

func openBackups(dir string, log *slog.Logger) *backups {
	b := &backups{file: filepath.Join(dir, "last-backup"), log: log}
	if info, err := os.Stat(b.file); err == nil {
		b.at.Store(info.ModTime().Unix())
	}
	return b
}

func (b *backups) last() int64 { return b.at.Load() }

func (b *backups) note() {
	b.at.Store(time.Now().Unix())
	if err := os.WriteFile(b.file, nil, 0o600); err == nil {
		err = os.Chtimes(b.file, time.Time{}, time.Now()) // rewriting an empty file may not update its modification time
		if err != nil {
			b.log.Warn("the time of the last backup could not be saved, and will be lost at the next start", "error", err)
		}
	}
}
