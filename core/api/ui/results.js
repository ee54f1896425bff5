/* What came of an action. An answer may only mean that the request was recorded, or get lost: a switchover resets the connections to
 * the VIP. So the result is read from the cluster's state. */
import { ask, sleep } from '/ui/api.js';
import { t, bytes, message, word } from '/ui/text.js';
import { shutdownText } from '/ui/verdict.js';

const ANSWER_S = 180; /* a switchover may take as long */
const FOLLOW_MS = 500, PATIENCE_MS = 30000;

export const working = (text = t('working')) => ({ level: 'working', text });
const succeeded = text => ({ level: 'ok', text });
const failed = (text, hint) => ({ level: 'critical', text, hint });
const unknown = () => ({ level: 'warning', text: t('unknownOutcome') });

/* Each of these takes the subject `before` and `now`, the request's `body`, and its `reply` unless that was lost. It returns null while
 * there is no sign of the action. */

export function primaryChange({ before, now, body, reply }) {
  if (now.operation) return working(message(now.reason, now));
  if (now.primary === before.primary) return reply || now.epoch !== before.epoch ? failed(t('primaryStays', now)) : null;
  if (body.to && body.to !== now.primary) return failed(t('primaryOther', { ...now, to: body.to }));
  return succeeded(reply ? t('primaryAfter', { ...now, n: reply.seconds.toFixed(2) }) : t('primaryNow', now));
}

export function rollingRestart({ before, now: { restart } }) {
  if (!restart || restart.started_at === before.restart?.started_at) return null;
  if (restart.result === '') return working([t('restartLeft', restart), message(restart.text)].filter(Boolean).join(' · '));
  return restart.result === 'ok' ? succeeded(t('restartDone')) : failed(t('restartStopped', { why: message(restart.result) }));
}

export function reinitialization({ before, now, body }) {
  const [old, instance] = [before, now].map(g => g.instances.find(i => i.node === body.node));
  const hasEnded = instance?.reinit?.count > old.reinit?.count;
  if (hasEnded && instance.reinit.error) return failed(message(instance.reinit.error));
  if (!instance || instance.state === 'running') return hasEnded ? succeeded(t('reinitDone', instance)) : null;
  const parts = [`${instance.node} ${word(instance.state, 'state:')}`, instance.copy && bytes(instance.copy.bytes), message(instance.error)];
  return working(parts.filter(Boolean).join(' · '));
}

export function maintenance({ now, body, reply }) {
  if (!now.maintenance) return reply ? failed(t('maintenanceEnded', now)) : null;
  if (!now.shutdown) return { level: 'warning', text: t('shutdownUnknown', now) };
  if (now.shutdown.ready) return succeeded(shutdownText(now));
  const isOutageAccepted = body.force && !now.shutdown.pending;
  return isOutageAccepted ? { level: 'warning', text: shutdownText(now) } : working(shutdownText(now));
}

export const storeBackup = ({ reply }) => reply ? succeeded(t('backupDone', { ...reply, size: bytes(reply.bytes) })) : unknown();

/* For an action that only sets something. */
export const setting = (isSet, text) => ({ now }) => isSet(now) ? succeeded(t(text, now)) : null;

/* Calls `read` until it returns something, for a limited time. */
async function patiently(read) {
  for (const until = Date.now() + PATIENCE_MS; Date.now() < until; await sleep(FOLLOW_MS)) {
    const value = await read().catch(() => null);
    if (value) return value;
  }
  return null;
}

/* Whether the request may have had an effect. A browser sends a request again by itself if its connection is reset, and the refusal is
 * then that of the second copy. The audit log has both. */
async function isInDoubt(failure, id) {
  if (![409, 412].includes(failure.status)) return failure.status === 0 || failure.status === 504;
  const audit = await patiently(() => ask('/v1/audit?limit=50'));
  return audit?.requests.filter(r => r.request === id).length !== 1;
}

/* Sends the request, and returns its result: {level, text, hint, mayRetry}. read: gets the subject's present state. judge: one of the
 * functions above. onProgress: is given what is known meanwhile. */
export async function carryOut({ path, body, before, read, judge }, onProgress) {
  const id = `page-${crypto.getRandomValues(new BigUint64Array(1))[0].toString(16)}`;
  let reply;
  try {
    reply = await ask(path, { body, id, seconds: ANSWER_S });
  } catch (failure) {
    if (!await isInDoubt(failure, id))
      return { ...failed(message(failure.message, failure.answer), message(failure.hint)), mayRetry: failure.status !== 412 };
  }
  for (;; await sleep(FOLLOW_MS)) {
    const result = await patiently(async () => judge({ before, now: await read(), body, reply })) ?? unknown();
    if (result.level !== 'working') return result;
    onProgress(result);
  }
}
