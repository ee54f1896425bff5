/* The API of the node that served the page. A token lives as long as the browser's tab; a certificate needs none. */

const KEY = 'mha-token';

export const token = {
  get: () => sessionStorage.getItem(KEY) || '',
  set: value => value ? sessionStorage.setItem(KEY, value) : sessionStorage.removeItem(KEY),
};

/* status 0: the node could not be asked. */
export class Failure extends Error {
  constructor(status, answer = {}) {
    super(answer.message || '');
    this.status = status;
    this.answer = answer;
    this.hint = answer.hint || '';
    this.ownView = answer.seen_by ? answer : null; /* of the status: what the node sees while no controller is known */
  }
}

export const sleep = ms => new Promise(go => setTimeout(go, ms));

/* body: given for a POST. id: the request's ID in the logs. Waits seconds for the answer. */
export async function ask(path, { body, id, seconds = 5 } = {}) {
  /* No header could carry it, and the failure would look like the node's. */
  if (!/^[!-~]{0,256}$/.test(token.get())) throw new Failure(401, { message: 'this is not an API token: check for quotes or punctuation that were copied with it' });
  const headers = { ...token.get() && { Authorization: `Bearer ${token.get()}` }, ...id && { 'X-Request-Id': id } };
  const post = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) };
  let reply, answer;
  try {
    reply = await fetch(path, { headers, ...post, cache: 'no-store', signal: AbortSignal.timeout(seconds * 1000) });
    answer = await reply.json();
  } catch {
    throw new Failure(0);
  }
  if (!reply.ok) throw new Failure(reply.status, answer);
  return answer;
}
