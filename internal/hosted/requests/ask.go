package requests

import (
	"context"
	"sync"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// orderKey pairs an order, which is a message from the worker to the app, with the app's resultMessage.
type orderKey struct {
	Ref int `json:"ref"`
	// Attempt numbers the executions of a step's function, from 0. An attempt that has timed out can still send a result. The number
	// keeps that late result from being taken for the result of the next attempt.
	Attempt int `json:"attempt"`
}

type openOrder struct {
	ctx    context.Context
	result chan *resultMessage
}

// openOrders has the orders that wait for their results. Messages about any other order are late, and are dropped.
type openOrders struct {
	mu   sync.Mutex // guards open
	open map[orderKey]openOrder
}

// ask sends an order and waits for its result. A result that has arrived wins over the end of ctx.
func (e *execution) ask(ctx context.Context, key orderKey, o order) (*resultMessage, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	result := e.orders.add(ctx, key)
	e.send(o)
	select {
	case r := <-result:
		return r, nil
	case <-ctx.Done():
	}
	if _, open := e.orders.remove(key); !open {
		return <-result, nil
	}
	e.send(stopOrder{Ref: key.Ref})
	return nil, context.Cause(ctx)
}

func (o *openOrders) add(ctx context.Context, key orderKey) <-chan *resultMessage {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open == nil {
		o.open = map[orderKey]openOrder{}
	}
	result := make(chan *resultMessage, 1)
	o.open[key] = openOrder{ctx, result}
	return result
}

func (o *openOrders) remove(key orderKey) (openOrder, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	waiting, open := o.open[key]
	delete(o.open, key)
	return waiting, open
}

func (o *openOrders) deliver(m *resultMessage) {
	if waiting, open := o.remove(m.orderKey); open {
		waiting.result <- m
	}
}

func (o *openOrders) report(m *progressMessage) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if waiting, open := o.open[m.orderKey]; open {
		workflow.Progress(waiting.ctx, m.Text)
	}
}
