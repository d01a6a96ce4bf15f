// `EventTarget`, `Event` and `CustomEvent`. As in Node.js, targets form no tree, so events do not bubble.

/** @typedef {{ callback: any, capture: boolean, once: boolean, isRemoved?: boolean }} Listener */
/** @typedef {{ bubbles?: unknown, cancelable?: unknown, composed?: unknown, detail?: unknown }} EventOptions */

const AT_TARGET = 2;

/** @type {(event: Event) => boolean} */
let isStopped;

export class Event {
  #isStopped = false;
  defaultPrevented = false;
  cancelBubble = false;
  isTrusted = false;
  eventPhase = 0;
  /** @type {EventTarget | null} */
  target = null;
  /** @type {EventTarget | null} */
  currentTarget = null;
  timeStamp = performance.now();

  static {
    isStopped = (event) => event.#isStopped;
  }

  /** @param {unknown} type @param {EventOptions} [options] */
  constructor(type, options) {
    if (type === undefined) throw new TypeError("an event needs a type");
    this.type = String(type);
    this.bubbles = Boolean(options?.bubbles);
    this.cancelable = Boolean(options?.cancelable);
    this.composed = Boolean(options?.composed);
  }

  composedPath() {
    return this.currentTarget ? [this.currentTarget] : [];
  }

  preventDefault() {
    if (this.cancelable) this.defaultPrevented = true;
  }

  stopPropagation() {
    this.cancelBubble = true;
  }

  stopImmediatePropagation() {
    this.#isStopped = true;
  }
}

export class CustomEvent extends Event {
  /** @param {unknown} type @param {EventOptions} [options] */
  constructor(type, options) {
    super(type, options);
    this.detail = options?.detail ?? null;
  }
}

/** @param {any} options */
const captures = (options) => Boolean(typeof options === "object" ? options?.capture : options);

/** Returns the listeners of a type. @type {(target: EventTarget, type: string) => Listener[]} */
export let listenersOf;

export class EventTarget {
  /** A list is replaced, and never changed, so that listeners can add others. @type {Map<string, Listener[]>} */
  #listeners = new Map();

  static {
    listenersOf = (target, type) => target.#listeners.get(String(type)) ?? [];
  }

  /** @param {string} type @param {unknown} callback @param {boolean} capture */
  #find(type, callback, capture) {
    return listenersOf(this, type).find((listener) => listener.callback === callback && listener.capture === capture);
  }

  /** @param {string} type @param {unknown} callback @param {any} [options] */
  addEventListener(type, callback, options) {
    const capture = captures(options);
    if (!callback || options?.signal?.aborted || this.#find(type, callback, capture)) return;

    this.#listeners.set(String(type), [...listenersOf(this, type), { callback, capture, once: Boolean(options?.once) }]);
    options?.signal?.addEventListener("abort", () => this.removeEventListener(type, callback, capture), { once: true });
  }

  /** @param {string} type @param {unknown} callback @param {unknown} [options] */
  removeEventListener(type, callback, options) {
    const found = this.#find(type, callback, captures(options));
    if (!found) return;

    found.isRemoved = true;
    const others = listenersOf(this, type).filter((listener) => listener !== found);
    if (others.length > 0) this.#listeners.set(String(type), others);
    else this.#listeners.delete(String(type));
  }

  /** @param {Event} event */
  dispatchEvent(event) {
    if (!(event instanceof Event)) throw new TypeError("dispatchEvent() needs an Event");
    Object.assign(event, { target: this, currentTarget: this, eventPhase: AT_TARGET });

    for (const { callback, capture, once, isRemoved } of listenersOf(this, event.type)) {
      if (isStopped(event)) break;
      if (isRemoved) continue;
      if (once) this.removeEventListener(event.type, callback, capture);

      try {
        if (typeof callback === "function") callback.call(this, event);
        else callback.handleEvent(event);
      } catch (error) {
        // As in Node.js, the other listeners run first, and the error is one that nobody can catch.
        queueMicrotask(() => {
          throw error;
        });
      }
    }

    Object.assign(event, { currentTarget: null, eventPhase: 0 });
    return !event.defaultPrevented;
  }
}
