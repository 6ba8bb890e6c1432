package answers

import (
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"dfs/internal/wire/codec"
)

// Loan is memory that was lent for one answer. As the pool of the answer's last buffer it learns when gRPC has written all of it.
type Loan struct{ giveBack func() }

var _ mem.BufferPool = (*Loan)(nil)

// GiveBack is for an answer that is not sent; more than once does no harm.
func (l *Loan) GiveBack() { l.giveBack() }

// Get implements mem.BufferPool.
func (l *Loan) Get(length int) *[]byte {
	b := make([]byte, length)
	return &b
}

// Put implements mem.BufferPool.
func (l *Loan) Put(*[]byte) { l.giveBack() }

// Lent is a message that gives its memory back when it has been sent. Its last buffer must be its data.
type Lent struct {
	Message codec.BufferMarshaler
	Loan    *Loan
}

var _ codec.BufferMarshaler = (*Lent)(nil)

// MarshalBuffers implements codec.BufferMarshaler.
func (a *Lent) MarshalBuffers() mem.BufferSlice {
	out := a.Message.MarshalBuffers()
	if len(out) == 0 {
		a.Loan.GiveBack()
		return out
	}
	last := out[len(out)-1].ReadOnlyData()
	if mem.IsBelowBufferPoolingThreshold(cap(last)) {
		a.Loan.GiveBack() // gRPC returns nothing so small to a pool
		return out
	}
	out[len(out)-1] = mem.NewBuffer(&last, a.Loan)
	return out
}

// Answering gives a copy of a service's generated description in which f answers the unary method of this name: generated
// code takes the generated message alone. S is the type that was registered, R the generated request.
func Answering[S, R any](desc grpc.ServiceDesc, method string, f func(S, context.Context, *R) (*Lent, error)) *grpc.ServiceDesc {
	desc.Methods = slices.Clone(desc.Methods)
	i := slices.IndexFunc(desc.Methods, func(m grpc.MethodDesc) bool { return m.MethodName == method })
	full := "/" + desc.ServiceName + "/" + method
	desc.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		in := new(R)
		if err := decode(in); err != nil {
			return nil, err
		}
		answer := func(ctx context.Context, in any) (any, error) { return f(srv.(S), ctx, in.(*R)) }
		if intercept == nil {
			return answer(ctx, in)
		}
		return intercept(ctx, in, &grpc.UnaryServerInfo{Server: srv, FullMethod: full}, answer)
	}
	return &desc
}
