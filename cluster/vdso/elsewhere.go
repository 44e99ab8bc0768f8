//go:build linux && !amd64

package vdso

import (
	"errors"
	"io"
)

func supported() error { return errors.New("clock faults for programs other than raftnode need amd64") }

func serve(io.Reader, io.Writer) {}

func readSkew(string) (skew, error) { return skew{}, supported() }
