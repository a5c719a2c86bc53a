import Parallelism
import Processes

/// Returns the results of `transform` for `0..<count`, computed on all cores if `count` is large: encoding or
/// decoding thousands of trials takes seconds. The first error is thrown once all elements are computed.
func parallelMap<Element, Failure>(
  _ count: Int, _ transform: @Sendable (Int) throws(Failure) -> Element
) throws(Failure) -> [Element] {
  let results = concurrentMap(count, threads: count < 100 ? 1 : AvailableCores.count) { index in
    Result { () throws(Failure) in try transform(index) }
  }
  return try results.map { result throws(Failure) in try result.get() }
}
