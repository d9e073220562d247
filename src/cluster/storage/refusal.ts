/** This data folder must not be opened by this member; the message is one sentence for the operator. */
export class StorageRefusal extends Error {
  override readonly name = "StorageRefusal";
}
