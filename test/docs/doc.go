// Package docs tests the documentation by running its commands.
package docs
