package packet

import (
	"maps"
	"slices"

	"coup/cluster"
)

// The names of kernel features.
const (
	featureDrop      = "nf_tables"
	featureRandom    = "nft_numgen"
	featureLimit     = "nft_limit"
	featureReject    = "nft_reject"
	featureDuplicate = "nft_dup_ipv4"
	featureDamage    = "nf_tables_netdev"
	featureNetem     = "sch_netem"
	featureQueue     = "nfnetlink_queue"
)

// needs lists the kernel features for each disturbance.
var needs = map[cluster.Disturbance][]string{
	cluster.Loss:      {featureRandom},
	cluster.Duplicate: {featureRandom, featureDuplicate},
	cluster.Corrupt:   {featureRandom, featureDamage},
	cluster.Limit:     {featureLimit},
	cluster.Delay:     {featureNetem},
	cluster.Reorder:   {featureNetem},
	cluster.Silence:   {featureReject},
	cluster.Refuse:    {featureReject},
}

// Offers returns an error if a kernel with these features does not support the disturbance.
func Offers(features []cluster.Capability, d cluster.Disturbance) error {
	wanted, known := needs[d]
	if !known {
		return &missingFeature{Feature: "support for " + string(d)}
	}
	return offersAll(features, wanted...)
}

// OffersTraps returns an error if a kernel with these features cannot catch connections.
func OffersTraps(features []cluster.Capability) error {
	return offersAll(features, featureReject, featureQueue)
}

func offersAll(features []cluster.Capability, wanted ...string) error {
	for _, name := range wanted {
		found := cluster.Capability{Detail: "not tested"}
		for _, f := range features {
			if f.Name == name {
				found = f
			}
		}
		if !found.OK {
			return &missingFeature{Feature: name, Detail: found.Detail, Remedy: found.Remedy}
		}
	}
	return nil
}

// Unsupported returns the disturbances that a kernel with these features does not support, in alphabetical order.
func Unsupported(features []cluster.Capability) []cluster.Disturbance {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(needs)),
		func(d cluster.Disturbance) bool { return Offers(features, d) == nil })
}

// missingFeature is the error for a disturbance that the kernel does not support.
type missingFeature struct{ Feature, Detail, Remedy string }

func (m *missingFeature) Error() string {
	text := "this kernel lacks " + m.Feature
	if m.Detail != "" {
		text += " (" + m.Detail + ")"
	}
	if m.Remedy != "" {
		text += ": it needs " + m.Remedy
	}
	return text
}
