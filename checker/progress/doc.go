// Package progress checks that a run did enough work. [Availability] checks that the cluster served clients whenever it
// had a healthy quorum. [Cover] checks that each fault was tested: that it was injected, and that clients worked while
// it was active and after it was healed.
//
// Programs should import [coup/checker], which has aliases for the types here and whose API is stable.
package progress
