package compose

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/docker/buildcontext"
)

func TestValuesKeepTheirText(t *testing.T) {
	p := parse(t, `
services:
  a:
    environment: &id001 {HOUR: 08, COMMIT: 1234e56, OCTAL: 0o17, DAY: 2001-1-2, SIZE: 1.5e3, RATIO: 1.0, PORT: '80',
      BIG: 123456789012345678901234567890, UNSET: null, 404: true, CONTROL: "\x7f\x85"}
  b: {environment: *id001}
x-podman: {in_pod: false}`)
	private, err := p.Private(&Built{}, Options{}, Target{})
	require.NoError(t, err)
	encoded, err := private.encode()
	require.NoError(t, err)
	require.Contains(t, string(encoded), `"b":{"environment":{"404":true,"BIG":123456789012345678901234567890,`+
		`"COMMIT":"1234e56","CONTROL":"\u007f\u0085","DAY":"2001-1-2","HOUR":"08","OCTAL":"0o17","PORT":"80",`+
		`"RATIO":1.0,"SIZE":"1.5e3","UNSET":null}`)
	require.Contains(t, string(encoded), `"x-podman":{"in_pod":false}`)
}

func TestAnUnknownTopLevelKeyIsNeverDropped(t *testing.T) {
	p := parse(t, "services: {a: {}}\njobs: {seed: {image: a}}\nx-note: 1")
	require.ErrorContains(t, p.Check(Options{}), `shared = ["jobs"]`)
	o := Options{Shared: []string{"jobs"}}
	require.NoError(t, p.Check(o))
	private, err := p.Private(&Built{}, o, Target{})
	require.NoError(t, err)
	encoded, err := private.encode()
	require.NoError(t, err)
	require.Contains(t, string(encoded), `"jobs":{"seed":{"image":"a"}}`)
}

// Catches a service that runs, or is built from, what the user built last.
func TestABuiltImageIsKnownByBothDefaultNames(t *testing.T) {
	p := parse(t, "services: {a: {build: .}, b: {image: shop_a}, c: {image: 'shop-a:latest'}, d: {image: shop_d}}")
	b := &building{Project: p, images: map[string]string{"a": "new"}, digests: map[string]string{}}
	b.shareBuilds()
	require.Equal(t, map[string]string{"a": "new", "b": "new", "c": "new"}, b.images)
	for _, recipe := range []string{"FROM shop_a", "FROM scratch\nCOPY --from=shop_a /a /"} {
		b.inputs = map[string]input{"": {context: &buildcontext.Context{Recipe: recipe}}}
		b.options.Shared = nil
		require.ErrorContains(t, b.checkBases(), `shared = ["shop_a"]`)
		b.options.Shared = []string{"shop_a"}
		require.NoError(t, b.checkBases())
	}
}
