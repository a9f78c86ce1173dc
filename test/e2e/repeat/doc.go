// Package repeat tests once_within on the stock programs.
package repeat
